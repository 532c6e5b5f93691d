// Cluster: runs nodes on this machine, and a scenario on one of them.
#pragma once

#include "board.hpp"
#include "members.hpp"
#include "settings.hpp"

#include <libraft/raft_node.hpp>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <vector>

namespace libraft::bench {

class Cluster {
 public:
  /// Runs in the process of `node`, so its results must go to shared memory.
  using Scenario = std::function<void(RaftNode& node)>;

  explicit Cluster(const Settings& settings);

  /// Starts the nodes in `settings.folder`, runs `scenario` on the node that the settings choose, and stops them.
  /// Throws if a node fails or the scenario throws.
  void run(const Scenario& scenario);

  // For scenarios. Those that wait throw if a node fails meanwhile.

  [[nodiscard]] const std::vector<Peer>& peers() const { return members_.peers(); }
  /// Returns the meters of the voters, and brings the resources of the process of `node` up to date.
  [[nodiscard]] std::span<const Meter> meters(const RaftNode& node);
  /// Waits until the first `count` nodes have applied `index`.
  void await_applied(LogIndex index, std::size_t count) const;
  /// Lets all voters take a snapshot, and waits for them.
  void take_snapshots();
  /// Puts Settings::link_mbit and Settings::snapshot_seconds into force.
  void end_warm_up();
  /// Waits for a millisecond.
  void pause() const;

 private:
  void run_nodes(std::size_t first, std::size_t count, const Scenario& scenario);
  void attend(RaftNode& node, Meter& meter, std::uint64_t& snapshot_requests);
  void request_snapshots_if_due();
  [[nodiscard]] bool is_chosen(RaftNode& node) const;

  const Settings& settings_;
  Board& board_;
  const Members members_;
};

}  // namespace libraft::bench
