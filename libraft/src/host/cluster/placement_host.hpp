// PlacementHost: gives the placer and the routers the groups of a real host, and runs the node of the placement group.
#pragma once

#include "host/local_groups.hpp"
#include "placement/host.hpp"
#include "routing/channel.hpp"

#include <libraft/raft_node.hpp>

#include <condition_variable>
#include <memory>
#include <mutex>
#include <string>

namespace libraft::hosting {

/// The placement group has a wal_storage of its own. So it takes none of the budget, and an older release, which would
/// start it with the state machine of the user, does not see it. Thread-safe.
class PlacementHost final : public placement::Host {
 public:
  explicit PlacementHost(LocalGroups& local) : local_(local) {}
  virtual ~PlacementHost() = default;
  PlacementHost(const PlacementHost&) = delete;
  PlacementHost& operator=(const PlacementHost&) = delete;

  /// Returns true if the host has run the placement group before, and `errc::identity_mismatch` if another host has.
  [[nodiscard]] Result<bool> has_data();
  [[nodiscard]] const std::string& error_detail() const { return detail_; }
  void use(std::shared_ptr<routing::Channel> channel) { channel_ = std::move(channel); }
  /// Waits until the first open_placement() has ended, but at most for `timeout`.
  void wait_opened(Duration timeout);
  /// Stops the node for good.
  void stop(const StopOptions& options);

  bool visit(GroupId group, const std::function<void(node::Node&)>& use) override;
  [[nodiscard]] std::vector<GroupId> groups() override { return local_.table->groups(); }
  [[nodiscard]] Outcome create(std::span<const placement::NewReplica> replicas) override {
    return local_.create_placed(replicas);
  }
  [[nodiscard]] Outcome remove(std::vector<GroupId>& groups) override { return local_.remove_placed(groups); }
  [[nodiscard]] bool is_declined(GroupId group) override { return local_.is_declined(group); }
  void prefer(GroupId group, NodeId leader) override { local_.prefer(group, leader); }
  [[nodiscard]] Outcome open_placement(placement::Opening opening, const NodeOptions& options,
                                       std::unique_ptr<StateMachine> machine) override;
  void retire() override;
  void log(LogLevel level, const std::string& line) override { local_.log(level, line); }

 private:
  // Call these with `life_mutex_`.
  [[nodiscard]] Outcome start_node(placement::Opening opening, const NodeOptions& options,
                                   std::unique_ptr<StateMachine> machine);
  void end_node(const StopOptions& options);

  LocalGroups& local_;
  std::shared_ptr<routing::Channel> channel_;
  std::string detail_;
  std::mutex life_mutex_;  // held while the node starts or stops
  bool is_stopped_ = false;
  std::mutex node_mutex_;
  std::unique_ptr<RaftNode> node_;  // changes under both
  bool has_opened_ = false;         // by node_mutex_
  std::condition_variable opened_;
};

}  // namespace libraft::hosting
