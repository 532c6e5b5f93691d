// Successor: a restored or recovered cluster, in a simulation of its own. Its first node loses power while it starts.
// Nodes with empty disks join it during further faults, and the other nodes return with their old data.
//
//   iK3  the new cluster has exactly the state of the backup or of the survivor's log, and then of its own writes
//   iK4  its indexes and terms lie above all of the old cluster
//   iK5  a request that it has inherited is not executed again, and its repeat gets no other result
//   iK6  it serves and takes new members, none of its nodes fails, and the old nodes take nothing from it
//
// The other checks keep a record for each index, so they cannot follow the new cluster.
#pragma once

#include "checks/log_history.hpp"
#include "checks/verdicts.hpp"
#include "run/cluster.hpp"
#include "run/workloads/backups.hpp"
#include "run/workloads/executions.hpp"
#include "simulation/watcher.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

namespace libraft::testkit {

[[nodiscard]] inline std::string address_of(NodeId id) {
  return "node-" + std::to_string(id.value);
}

/// The disks of a node.
struct NodeImage {
  DiskImage storage;
  std::optional<DiskImage> state = {};  ///< of a durable state machine
};

/// The first node of a new cluster, and what it has inherited.
struct Founding {
  Fault fault = Fault::restore;
  NodeId node;
  NodeImage image;
  LogIndex committed = {};  ///< it has the committed entries of the old cluster up to here
  /// The commands behind them, which the old cluster has never committed.
  std::map<LogIndex, LogHistory::Made> uncommitted = {};
  std::set<std::uint64_t> requests = {};  ///< the Made::request of the executions up to `committed`
  ClusterId cluster = {};
  LogId highest = {};  ///< the highest index and the highest term of all earlier clusters
};

class Successor final : private Watcher {
 public:
  /// `timeout` is the longest election timeout, and `transfer` the time that a node may need to catch up.
  struct Times {
    Duration timeout;
    Duration transfer;
  };
  Successor(const Service& service, const Settings& settings, const Founding& founding, const Backups& old, Times times,
            std::uint64_t seed);

  /// Begins at the time `now`. `watcher` may be null.
  [[nodiscard]] std::optional<BrokenRule> run(TimePoint now, const std::map<NodeId, NodeImage>& old_nodes,
                                              Watcher* watcher);
  [[nodiscard]] const Simulation& simulation() const { return cluster_.simulation(); }
  /// Like Founding::highest, for the next cluster.
  [[nodiscard]] LogId highest() const;

 private:
  using Done = std::function<void(std::error_code, Applied)>;

  // successor.cpp
  [[nodiscard]] std::set<NodeId> draw_members(std::size_t nodes);
  [[nodiscard]] Settings own_settings(Settings settings);
  void install(NodeId id, const NodeImage& image);
  void start_first_node();
  void grow();
  void disturb();
  /// Restarts nodes, lets time pass, and judges the nodes.
  void step(Duration duration);
  /// Steps until `condition` holds. Returns false after a violation, which it reports if the wait takes too long.
  bool await(std::string_view complaint, const std::function<bool()>& condition);
  /// Sends a request until it succeeds, or its session or reply has expired. Returns nullopt after a violation.
  std::optional<Outcome> insist(std::string_view complaint, const std::function<void(Done)>& send);
  void write(NodeId at, const Done& done);
  void repeat_requests(NodeId at);
  [[nodiscard]] Bytes draw_command();
  /// Returns the first node if the new cluster has no leader.
  [[nodiscard]] NodeId leader() const;
  [[nodiscard]] NodeId any_member();

  // successor_checks.cpp
  void on_batch(NodeId node, const ApplyBatch& batch) override;
  void judge_execution(NodeId node, const Execution& execution);
  void judge_nodes();
  /// Judges what a client gets from the new cluster.
  void judge_position(NodeId node, LogId id);
  /// The nodes have applied all entries.
  void judge_states(const std::set<NodeId>& nodes);
  void judge_repeat(NodeId at, const Backups::Acknowledged& first, const Outcome& outcome, std::uint64_t executed);
  void report(std::string_view invariant, NodeId node, std::string sentence);

  const Service& service_;
  const Founding& founding_;
  const Backups& old_;
  const Times times_;
  Random random_;
  const std::set<NodeId> members_;  // of the new cluster, when it is complete
  const Settings settings_;
  std::set<NodeId> in_service_;  // they are restarted after a crash
  Executions executions_;        // the inherited ones too
  std::uint64_t commands_ = 0;   // counts the commands that were added to them
  std::set<std::uint64_t> requests_;
  std::optional<Term> first_term_;                            // in which it has served
  std::map<LogIndex, std::pair<Bytes, Bytes>> acknowledged_;  // the commands and replies of its own writes
  std::uint64_t number_ = 3000000000;                         // of the last command; the clients use lower ones
  Verdicts verdicts_;
  Cluster cluster_;
};

}  // namespace libraft::testkit
