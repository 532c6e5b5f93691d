// PlacementHost: carries the steps of the placer out on the groups of a host, and runs the node of the placement group.
#pragma once

#include "host/cluster/replica_work.hpp"
#include "placement/host.hpp"
#include "routing/channel.hpp"

#include <libraft/export.hpp>

#include <memory>
#include <mutex>
#include <string>

namespace libraft::hosting {

/// A task that starts or stops the node claims its group. Thread-safe.
class LIBRAFT_EXPORT PlacementHost final : public placement::Host {
 public:
  PlacementHost(LocalGroups& local, Removals& removals, ReplicaWork& work)
      : local_(local), removals_(removals), work_(work) {}
  ~PlacementHost() = default;
  PlacementHost(const PlacementHost&) = delete;
  PlacementHost& operator=(const PlacementHost&) = delete;

  /// Returns true if the host has run the placement group before, and `errc::identity_mismatch` if another host has.
  /// `founder` receives that of the placement, if the data know it.
  [[nodiscard]] Expected<bool> has_data(Incarnation& founder);
  /// Returns HostSetup::members, without those that this host must not call if it is a copy. Call has_data() first.
  [[nodiscard]] std::vector<Peer> first_hosts() const;
  void use(std::shared_ptr<routing::Channel> channel) { channel_ = std::move(channel); }
  /// Gets its value when the first open_placement() has ended.
  [[nodiscard]] const task::Future<task::Done>& opened() const { return opened_; }
  /// Stops the node for good.
  [[nodiscard]] Task<task::Done> stop(StopOptions options);

  bool visit(GroupId group, const std::function<void(node::Node&)>& use) override;
  [[nodiscard]] std::vector<GroupId> groups() override { return local_.table->groups(); }
  [[nodiscard]] std::vector<GroupId> take_changes() override { return local_.table->take_changes(); }
  [[nodiscard]] std::optional<std::size_t> loaded() override {
    return local_.is_loading() || work_.is_creating() ? std::optional(local_.started()) : std::nullopt;
  }
  [[nodiscard]] std::vector<GroupId> recorded() override { return local_.records.founded_groups(); }
  [[nodiscard]] bool is_foreign(GroupId group) override { return local_.records.foreign().contains(group); }
  [[nodiscard]] bool is_declined(GroupId group) override { return local_.records.declined().contains(group); }
  [[nodiscard]] placement::Measurement measure() override { return work_.measured(); }
  void change_replicas(placement::Steps& steps) override;
  [[nodiscard]] std::string problem() override { return work_.problem(); }
  [[nodiscard]] bool is_stuck() override { return work_.is_stuck(); }
  [[nodiscard]] Task<Expected<>> open_placement(placement::LifeStep step, NodeOptions options,
                                                std::unique_ptr<StateMachine> machine) override;
  [[nodiscard]] Task<Expected<>> stop_groups() override;
  [[nodiscard]] Task<Expected<>> retire() override;
  void log(LogLevel level, const std::string& line) override { local_.log(level, line); }

 private:
  // Call these with the claim.
  [[nodiscard]] Expected<> prepare_data(const placement::LifeStep& step, Incarnation founder);
  [[nodiscard]] Task<Expected<>> start_node(Process::Parts parts, Incarnation founder);
  /// Returns the founder that the node knew.
  [[nodiscard]] Task<Incarnation> end_node(StopOptions options);

  LocalGroups& local_;
  Removals& removals_;
  ReplicaWork& work_;
  std::shared_ptr<routing::Channel> channel_;
  std::vector<NodeId> withheld_;  // see first_hosts()
  bool is_stopped_ = false;       // by the claim
  std::mutex node_mutex_;
  std::shared_ptr<node::Node> node_;  // changes under the claim and `node_mutex_`
  const task::Future<task::Done> opened_;
};

}  // namespace libraft::hosting
