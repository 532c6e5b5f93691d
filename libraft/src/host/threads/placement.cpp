// Placement: checks the arguments of users, and turns their calls into tasks. The blocking form of a call runs its task
// in the calling thread, and the asynchronous form on the host.
#include <libraft/placement.hpp>

#include "base/peer_address.hpp"
#include "base/to_size.hpp"
#include "host/cluster/host_cluster.hpp"
#include "host/cluster/recovery.hpp"
#include "host/cluster/restore.hpp"
#include "host/threads/blocking_call.hpp"
#include "host/threads/threaded_process.hpp"
#include "host/threads/worker_runtime.hpp"
#include "node/event_sink.hpp"
#include "transport/tcp/address.hpp"

#include <algorithm>
#include <memory>
#include <utility>

namespace libraft {
namespace {

using hosting::hand_out;
using hosting::HostCluster;
using hosting::Outcome;
using hosting::Planned;
using hosting::Task;

/// Sorts the ids, and drops repeated ones.
Outcome tidy_groups(std::vector<GroupId>& groups) {
  std::sort(groups.begin(), groups.end());
  groups.erase(std::unique(groups.begin(), groups.end()), groups.end());
  if (groups.empty() || groups.front() != GroupId{}) return {};
  return Failure{errc::invalid_argument, "the id of a group must not be 0"};
}

Outcome check_host(const Peer& host) {
  constexpr std::size_t kAddressBytesMax = 1024;
  if (host.id == NodeId{}) return Failure{errc::invalid_argument, "the id of a host must not be 0"};
  if (host.address.size() <= kAddressBytesMax && transport::split_address(base::without_name(host.address))) return {};
  return Failure{errc::invalid_argument, "the address must have a name and a port, such as 10.0.0.4:7000"};
}

// The tasks. Each does nothing until it is awaited.

Task<Outcome> operation_task(HostCluster& cluster, placement::Operation operation, Duration timeout,
                             Outcome failure = {}) {
  if (!failure) failure = co_await cluster.run(std::move(operation), timeout);
  co_return failure;
}

Task<Outcome> creation_task(HostCluster& cluster, std::vector<GroupId> groups, PlacementOptions options) {
  Outcome failure = tidy_groups(groups);
  if (!failure) failure = co_await cluster.create(std::move(groups), std::move(options));
  co_return failure;
}

Task<Outcome> deletion_task(HostCluster& cluster, std::vector<GroupId> groups, Duration timeout) {
  Outcome failure = tidy_groups(groups);
  return operation_task(cluster, placement::Delete{std::move(groups)}, timeout, std::move(failure));
}

Task<Outcome> addition_task(HostCluster& cluster, Peer host, Duration timeout) {
  Outcome failure = check_host(host);
  if (!failure) failure = co_await cluster.add(std::move(host), timeout);
  co_return failure;
}

Task<Outcome> resizing_task(HostCluster& cluster, placement::Resize resize, Duration timeout) {
  Outcome failure = tidy_groups(resize.groups);
  return operation_task(cluster, std::move(resize), timeout, std::move(failure));
}

Task<Outcome> restore_task(HostCluster& cluster, File& backup, PlacementOptions options) {
  Outcome failure = tidy_groups(options.groups);
  if (!failure) failure = co_await hosting::restore_groups(cluster, backup, std::move(options));
  co_return failure;
}

Task<Planned> planning_task(HostCluster& cluster, RecoveryOptions options) {
  Planned planned{tidy_groups(options.groups)};
  if (!planned.failure) planned = co_await hosting::plan_recovery(cluster, std::move(options), NodeId());
  co_return planned;
}

Task<Planned> recovery_task(HostCluster& cluster, RecoveryPlan plan, Duration timeout) {
  Planned planned{tidy_groups(plan.options.groups)};
  if (!planned.failure) planned = co_await hosting::recover(cluster, std::move(plan), NodeId(), timeout);
  co_return planned;
}

Task<Outcome> own_recovery_task(HostCluster& cluster, std::vector<GroupId> groups, Duration timeout) {
  Outcome failure = tidy_groups(groups);
  if (!failure) failure = co_await hosting::recover_on_this_host(cluster, std::move(groups), timeout);
  co_return failure;
}

Task<Outcome> giving_way_task(HostCluster& cluster, Incarnation other, Duration timeout) {
  if (other == Incarnation{}) co_return Failure{errc::invalid_argument, "the id of a placement is never 0"};
  const task::Future<Outcome> end;
  cluster.placer().give_way(other, timeout, [end](Outcome outcome) { end.set(std::move(outcome)); });
  Outcome failure = co_await end.get();
  co_return failure;
}

// The two ways to run them.

std::error_code block_on(Task<Outcome> task, std::string* reason) {
  if (hosting::WorkerRuntime::is_any_needed_here()) return hand_out(hosting::deadlock_failure(), reason);
  return hand_out(hosting::wait_for(std::move(task)), reason);
}

Result<RecoveryPlan> block_on(Task<Planned> task, std::string* reason) {
  if (hosting::WorkerRuntime::is_any_needed_here()) return hand_out(hosting::deadlock_failure(), reason);
  Planned planned = hosting::wait_for(std::move(task));
  const std::error_code error = hand_out(planned.failure, reason);
  return error ? Result<RecoveryPlan>(error) : std::move(planned.plan);
}

void complete(detail::Completion<std::error_code, std::string>& done, Outcome outcome) {
  outcome ? done(outcome->error, std::move(outcome->reason)) : done({}, {});
}

void complete(detail::Completion<std::error_code, RecoveryPlan, std::string>& done, Planned planned) {
  Outcome& failure = planned.failure;
  failure ? done(failure->error, {}, std::move(failure->reason)) : done({}, std::move(planned.plan), {});
}

template <class T, class Done>
void spawn_call(task::TaskGroup& tasks, Task<T> task, Done done) {
  const auto shared = std::make_shared<Done>(std::move(done));
  const auto end = [shared](T result) { complete(*shared, std::move(result)); };
  const auto fail = [end] { end(T{node::failure_by_exception()}); };
  if (!tasks.spawn(std::move(task), end, fail)) end(T{hosting::stop_failure()});
}

/// Only a GroupHost hands its Placement out.
hosting::ThreadedProcess& process_of(HostCluster& cluster) {
  return static_cast<hosting::ThreadedProcess&>(cluster.local().process);
}

}  // namespace

// NOLINTBEGIN(performance-unnecessary-value-param): released signatures take the options by value
std::error_code Placement::create_groups(std::vector<GroupId> groups, PlacementOptions options, std::string* reason) {
  return block_on(creation_task(cluster_, std::move(groups), std::move(options)), reason);
}
void Placement::begin_create_groups(std::vector<GroupId> groups, PlacementOptions options, Completion done) {
  spawn_call(process_of(cluster_).calls(), creation_task(cluster_, std::move(groups), std::move(options)),
             std::move(done));
}

std::error_code Placement::delete_groups(std::vector<GroupId> groups, PlacementOptions options, std::string* reason) {
  return block_on(deletion_task(cluster_, std::move(groups), options.timeout), reason);
}
void Placement::begin_delete_groups(std::vector<GroupId> groups, PlacementOptions options, Completion done) {
  spawn_call(process_of(cluster_).calls(), deletion_task(cluster_, std::move(groups), options.timeout),
             std::move(done));
}

std::error_code Placement::move_replica(ReplicaMove move, PlacementOptions options, std::string* reason) {
  return block_on(
      operation_task(cluster_, placement::Move{move.group, move.from, move.to, options.only_waits}, options.timeout),
      reason);
}
void Placement::begin_move_replica(ReplicaMove move, PlacementOptions options, Completion done) {
  spawn_call(
      process_of(cluster_).calls(),
      operation_task(cluster_, placement::Move{move.group, move.from, move.to, options.only_waits}, options.timeout),
      std::move(done));
}

std::error_code Placement::add_host(Peer host, PlacementOptions options, std::string* reason) {
  return block_on(addition_task(cluster_, std::move(host), options.timeout), reason);
}
void Placement::begin_add_host(Peer host, PlacementOptions options, Completion done) {
  spawn_call(process_of(cluster_).calls(), addition_task(cluster_, std::move(host), options.timeout), std::move(done));
}

std::error_code Placement::remove_host(NodeId host, PlacementOptions options, std::string* reason) {
  return block_on(operation_task(cluster_, placement::Remove{host, options.only_waits}, options.timeout), reason);
}
void Placement::begin_remove_host(NodeId host, PlacementOptions options, Completion done) {
  spawn_call(process_of(cluster_).calls(),
             operation_task(cluster_, placement::Remove{host, options.only_waits}, options.timeout), std::move(done));
}

std::error_code Placement::rebalance(PlacementOptions options, std::string* reason) {
  return block_on(operation_task(cluster_, placement::Rebalance{.has_begun = options.only_waits}, options.timeout),
                  reason);
}
void Placement::begin_rebalance(PlacementOptions options, Completion done) {
  spawn_call(process_of(cluster_).calls(),
             operation_task(cluster_, placement::Rebalance{.has_begun = options.only_waits}, options.timeout),
             std::move(done));
}

std::error_code Placement::set_replicas(std::vector<GroupId> groups, std::size_t replicas, PlacementOptions options,
                                        std::string* reason) {
  return block_on(resizing_task(cluster_, {std::move(groups), replicas, options.only_waits}, options.timeout), reason);
}
void Placement::begin_set_replicas(std::vector<GroupId> groups, std::size_t replicas, PlacementOptions options,
                                   Completion done) {
  spawn_call(process_of(cluster_).calls(),
             resizing_task(cluster_, {std::move(groups), replicas, options.only_waits}, options.timeout),
             std::move(done));
}

std::error_code Placement::cancel_moves(PlacementOptions options, std::string* reason) {
  return block_on(operation_task(cluster_, placement::Cancel{}, options.timeout), reason);
}
void Placement::begin_cancel_moves(PlacementOptions options, Completion done) {
  spawn_call(process_of(cluster_).calls(), operation_task(cluster_, placement::Cancel{}, options.timeout),
             std::move(done));
}

std::error_code Placement::begin_maintenance(NodeId host, PlacementOptions options, std::string* reason) {
  return block_on(operation_task(cluster_, placement::SetMaintenance{host, true}, options.timeout), reason);
}
std::error_code Placement::end_maintenance(NodeId host, PlacementOptions options, std::string* reason) {
  return block_on(operation_task(cluster_, placement::SetMaintenance{host, false}, options.timeout), reason);
}
void Placement::begin_set_maintenance(NodeId host, bool is_on, PlacementOptions options, Completion done) {
  spawn_call(process_of(cluster_).calls(),
             operation_task(cluster_, placement::SetMaintenance{host, is_on}, options.timeout), std::move(done));
}

std::error_code Placement::restore(File& backup, PlacementOptions options, std::string* reason) {
  return block_on(restore_task(cluster_, backup, std::move(options)), reason);
}
void Placement::begin_restore(File* backup, PlacementOptions options, Completion done) {
  spawn_call(process_of(cluster_).restores(), restore_task(cluster_, *backup, std::move(options)), std::move(done));
}

Result<RecoveryPlan> Placement::plan_recovery(RecoveryOptions options, std::string* reason) {
  return block_on(planning_task(cluster_, std::move(options)), reason);
}
void Placement::begin_plan_recovery(RecoveryOptions options, PlanCompletion done) {
  spawn_call(process_of(cluster_).calls(), planning_task(cluster_, std::move(options)), std::move(done));
}

Result<RecoveryPlan> Placement::recover(const RecoveryPlan& plan, PlacementOptions options, std::string* reason) {
  return block_on(recovery_task(cluster_, plan, options.timeout), reason);
}
void Placement::begin_recover(RecoveryPlan plan, PlacementOptions options, PlanCompletion done) {
  spawn_call(process_of(cluster_).calls(), recovery_task(cluster_, std::move(plan), options.timeout), std::move(done));
}

std::error_code Placement::recover_groups(std::vector<GroupId> groups, PlacementOptions options, std::string* reason) {
  return block_on(own_recovery_task(cluster_, std::move(groups), options.timeout), reason);
}
void Placement::begin_recover_groups(std::vector<GroupId> groups, PlacementOptions options, Completion done) {
  spawn_call(process_of(cluster_).calls(), own_recovery_task(cluster_, std::move(groups), options.timeout),
             std::move(done));
}

std::error_code Placement::give_way(Incarnation other, PlacementOptions options, std::string* reason) {
  return block_on(giving_way_task(cluster_, other, options.timeout), reason);
}
void Placement::begin_give_way(Incarnation other, PlacementOptions options, Completion done) {
  spawn_call(process_of(cluster_).calls(), giving_way_task(cluster_, other, options.timeout), std::move(done));
}
// NOLINTEND(performance-unnecessary-value-param)

detail::HandlerQueue& Placement::handler_queue() const {
  return process_of(cluster_).router_runtime(0);
}

PlacementStatus Placement::status() const {
  using HostState = placement::HostEntry::State;
  using GroupState = placement::GroupEntry::State;
  const std::shared_ptr<const placement::ClusterMap> map = cluster_.placer().map().copy();
  PlacementStatus status{{}, {}, map->rebalance != LogIndex{}};
  const Status own = cluster_.placer().status_of(routing::kPlacementGroup).value_or(Status());
  status.log_last = own.log_last;
  status.is_upgraded = own.versions.state_machine >= placement::kConditionsPlacementVersion;
  for (const auto& [id, host] : map->hosts) {
    if (host.state == HostState::removed) continue;
    status.hosts.push_back({id, host.address, host.zone, host.has_joined, host.state == HostState::draining,
                            host.is_in_maintenance, host.is_dead, host.condition.problem});
  }
  for (const auto& [id, group] : map->groups) {
    if (group.is_gone()) continue;
    status.groups.push_back({id, group.state == GroupState::running, base::to_size(group.factor), group.members.voters,
                             group.members.learners, group.target ? group.target->voters : std::vector<NodeId>(),
                             group.leader, group.held_from});
  }
  return status;
}

}  // namespace libraft
