// HostCluster: what makes a host part of a cluster of hosts: the channel, a router on each worker, and the placer.
#pragma once

#include "host/cluster/placement_host.hpp"
#include "host/local_groups.hpp"
#include "placement/placer.hpp"
#include "routing/channel.hpp"
#include "routing/router.hpp"

#include <libraft/placement.hpp>

#include <memory>
#include <mutex>
#include <vector>

namespace libraft::hosting {

/// Thread-safe after start().
class HostCluster final : private routing::Channel::Listener {
 public:
  explicit HostCluster(LocalGroups& local) : local_(local), host_(local) {}
  virtual ~HostCluster() = default;
  HostCluster(const HostCluster&) = delete;
  HostCluster& operator=(const HostCluster&) = delete;

  /// Looks for the data of the placement group. Call it before the groups start.
  [[nodiscard]] Outcome open();
  [[nodiscard]] Outcome start();
  /// Ends the operations of the placement, and stops its node.
  void stop_placement(const StopOptions& options);
  /// Ends all requests, and lets go of the port.
  void stop();

  [[nodiscard]] routing::Router& router_of(GroupId group) { return *lanes_[group.value % lanes_.size()].router; }
  [[nodiscard]] detail::HandlerQueue& handler_queue_of(GroupId group) {
    return *lanes_[group.value % lanes_.size()].runtime;
  }
  [[nodiscard]] Placement& placement() { return placement_; }
  [[nodiscard]] placement::Placer& placer() { return *placer_; }
  [[nodiscard]] LocalGroups& local() { return local_; }
  /// Held during a restore or a recovery.
  [[nodiscard]] std::mutex& disaster_mutex() { return disaster_mutex_; }
  /// Runs an operation, and waits for its end.
  [[nodiscard]] Outcome run(placement::Operation operation, Duration timeout);
  void describe(HostSummary& summary) const;

 private:
  /// The runtime comes last, so that it runs dry before the router ends.
  struct Lane {
    std::unique_ptr<routing::Router> router;
    std::unique_ptr<runtime::NodeRuntime> runtime;
  };

  void on_rpc(const Routing& route, bool is_request, host_rpc::Body&& body) override;
  void on_hosts(const routing::Hosts& hosts) override;

  LocalGroups& local_;
  PlacementHost host_;
  bool has_placement_data_ = false;
  bool is_on_lost_disk_ = false;
  std::shared_ptr<routing::Channel> channel_;
  std::unique_ptr<placement::Placer> placer_;
  std::unique_ptr<runtime::NodeRuntime> placer_runtime_;
  std::vector<Lane> lanes_;
  std::mutex stop_mutex_;
  std::mutex disaster_mutex_;
  Placement placement_{*this};
};

}  // namespace libraft::hosting
