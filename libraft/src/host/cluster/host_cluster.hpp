// HostCluster: what makes a host part of a cluster of hosts: the channel, a router on each worker, and the placer.
#pragma once

#include "host/cluster/open_restores.hpp"
#include "host/cluster/placement_host.hpp"
#include "host/local_groups.hpp"
#include "placement/placer.hpp"
#include "routing/channel.hpp"
#include "routing/router.hpp"
#include "task/task_group.hpp"

#include <libraft/export.hpp>
#include <libraft/placement.hpp>

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

namespace libraft::hosting {

/// Answers an RPC. Without a value, the request counts as lost.
using Answer = std::optional<host_rpc::Body>;

/// Thread-safe after start().
class LIBRAFT_EXPORT HostCluster final : private routing::Channel::Listener, private routing::Replicas {
 public:
  /// A request to a host that waits for its answer. An answer that comes after its end is dropped.
  class Exchange {
   public:
    enum class From : std::uint8_t { own_cluster, anybody };

    explicit Exchange(HostCluster& cluster, From whom = From::own_cluster);
    ~Exchange();
    Exchange(const Exchange&) = delete;
    Exchange& operator=(const Exchange&) = delete;

    /// `request` has the id of this exchange. `host` may be this one.
    void send(NodeId host, host_rpc::Body request);

    const std::uint64_t id;
    const From from;
    const task::Future<host_rpc::Body> answer;

   private:
    HostCluster& cluster_;
  };

  explicit HostCluster(LocalGroups& local) : local_(local) {}
  ~HostCluster();
  HostCluster(const HostCluster&) = delete;
  HostCluster& operator=(const HostCluster&) = delete;

  /// Opens the data of the host, starts its groups, and joins the other hosts.
  [[nodiscard]] Task<Expected<>> start();
  /// Stops all of that, also after start() has failed. The requests of this host drain first.
  [[nodiscard]] Task<Expected<>> stop(StopOptions options);

  [[nodiscard]] std::size_t worker_of(GroupId group) const {
    return static_cast<std::size_t>(group.value % routers_.size());
  }
  [[nodiscard]] routing::Router& router_of(GroupId group) { return *routers_[worker_of(group)]; }
  [[nodiscard]] Placement& placement() { return placement_; }
  [[nodiscard]] placement::Placer& placer() { return *placer_; }
  [[nodiscard]] routing::Channel& channel() { return *channel_; }
  [[nodiscard]] LocalGroups& local() { return local_; }
  [[nodiscard]] Removals& removals() { return removals_; }
  /// Has all nodes, unlike the view of the routers.
  [[nodiscard]] routing::Replicas& nodes() { return host_; }
  /// Runs an operation, and waits for its end.
  [[nodiscard]] Task<Expected<>> run(placement::Operation operation, Duration timeout);
  /// Runs placement::Create, unless the groups could not start here.
  [[nodiscard]] Task<Expected<>> create(std::vector<GroupId> groups, PlacementOptions options);
  /// Runs placement::Add, unless another host or a stranger answers at that address.
  [[nodiscard]] Task<Expected<>> add(Peer host, Duration timeout);
  /// Runs placement::Remove, unless the host shows replicas that are set aside. The cluster would stop listing them.
  [[nodiscard]] Task<Expected<>> remove(placement::Remove removal, Duration timeout);
  void describe(HostSummary& summary) const;
  /// See GroupHost::set_aside.
  [[nodiscard]] std::vector<SetAsideReplica> set_aside() const;
  /// Remembers the restores that have begun on this host, and have not succeeded since.
  [[nodiscard]] OpenRestores& open_restores() { return open_restores_; }

 private:
  [[nodiscard]] Expected<> join(bool has_placement_data, Incarnation founder);
  void on_rpc(const Routing& route, bool is_request, host_rpc::Body&& body) override;
  void on_hosts(const routing::Hosts& hosts) override;
  /// Keeps the routers from replicas that the cluster may contradict.
  bool visit(GroupId group, const std::function<void(node::Node&)>& use) override;
  /// Runs a task for a request of any host, and sends its result back.
  void serve(const Routing& request, Task<Answer> task);
  void on_answer(std::uint64_t id, host_rpc::Body answer, bool is_of_stranger);
  [[nodiscard]] static Task<Answer> refuse(host_rpc::Calls calls);

  LocalGroups& local_;
  Removals removals_{local_};
  ReplicaWork work_{local_, removals_};
  PlacementHost host_{local_, removals_, work_};
  bool is_on_lost_disk_ = false;
  std::atomic<bool> is_serving_ = false;  // each stored group has a node, so that one without is absent
  TimePoint quarantine_serves_at_ = kNever;
  std::shared_ptr<routing::Channel> channel_;
  std::unique_ptr<placement::Placer> placer_;
  std::vector<std::unique_ptr<routing::Router>> routers_;
  OpenRestores open_restores_;
  std::mutex exchanges_mutex_;
  std::map<std::uint64_t, const Exchange*> exchanges_;  // by exchanges_mutex_
  std::unique_ptr<task::TaskGroup> tasks_;              // last, because its tasks use the rest
  Placement placement_{*this};
};

}  // namespace libraft::hosting
