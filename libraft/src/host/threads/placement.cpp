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
#include "task/race.hpp"
#include "transport/tcp/address.hpp"

#include <algorithm>
#include <memory>
#include <utility>

namespace libraft {
namespace {

using hosting::hand_out;
using hosting::HostCluster;
using hosting::Task;

/// Sorts the ids, and drops repeated ones.
Expected<> tidy_groups(std::vector<GroupId>& groups) {
  std::ranges::sort(groups);
  groups.erase(std::ranges::unique(groups).begin(), groups.end());
  if (groups.empty() || groups.front() != GroupId{}) return {};
  return failed(errc::invalid_argument, "the id of a group must not be 0");
}

Expected<> check_host(const Peer& host) {
  constexpr std::size_t kAddressBytesMax = 1024;
  if (host.id == NodeId{}) return failed(errc::invalid_argument, "the id of a host must not be 0");
  if (host.address.size() <= kAddressBytesMax && transport::split_address(base::without_name(host.address))) return {};
  return failed(errc::invalid_argument, "the address must have a name and a port, such as 10.0.0.4:7000");
}

// The tasks. Each does nothing until it is awaited.

Task<Expected<>> creation_task(HostCluster& cluster, std::vector<GroupId> groups, PlacementOptions options) {
  if (const Expected<> checked = tidy_groups(groups); !checked) co_return std::unexpected(checked.error());
  co_return co_await cluster.create(std::move(groups), std::move(options));
}

Task<Expected<>> deletion_task(HostCluster& cluster, std::vector<GroupId> groups, Duration timeout) {
  if (const Expected<> checked = tidy_groups(groups); !checked) co_return std::unexpected(checked.error());
  co_return co_await cluster.run(placement::Delete{std::move(groups)}, timeout);
}

Task<Expected<>> addition_task(HostCluster& cluster, Peer host, Duration timeout) {
  if (const Expected<> checked = check_host(host); !checked) co_return std::unexpected(checked.error());
  co_return co_await cluster.add(std::move(host), timeout);
}

Task<Expected<>> resizing_task(HostCluster& cluster, placement::Resize resize, Duration timeout) {
  if (const Expected<> checked = tidy_groups(resize.groups); !checked) co_return std::unexpected(checked.error());
  co_return co_await cluster.run(std::move(resize), timeout);
}

Task<Expected<>> restore_task(HostCluster& cluster, File& backup, PlacementOptions options) {
  if (const Expected<> checked = tidy_groups(options.groups); !checked) co_return std::unexpected(checked.error());
  co_return co_await hosting::restore_groups(cluster, backup, std::move(options));
}

Task<Expected<RestorePlan>> restore_planning_task(HostCluster& cluster, File& backup, PlacementOptions options) {
  if (const Expected<> checked = tidy_groups(options.groups); !checked) co_return std::unexpected(checked.error());
  co_return co_await hosting::plan_restore(cluster, backup, std::move(options));
}

Task<Expected<RecoveryPlan>> planning_task(HostCluster& cluster, RecoveryOptions options) {
  if (const Expected<> checked = tidy_groups(options.groups); !checked) co_return std::unexpected(checked.error());
  co_return co_await hosting::plan_recovery(cluster, std::move(options), NodeId());
}

Task<Expected<RecoveryPlan>> recovery_task(HostCluster& cluster, RecoveryPlan plan, Duration timeout) {
  if (const Expected<> checked = tidy_groups(plan.options.groups); !checked) co_return std::unexpected(checked.error());
  co_return co_await hosting::recover(cluster, std::move(plan), NodeId(), timeout);
}

Task<Expected<>> own_recovery_task(HostCluster& cluster, std::vector<GroupId> groups, Duration timeout) {
  if (const Expected<> checked = tidy_groups(groups); !checked) co_return std::unexpected(checked.error());
  co_return co_await hosting::recover_on_this_host(cluster, std::move(groups), timeout);
}

Task<Expected<>> giving_way_task(HostCluster& cluster, Incarnation other, Duration timeout) {
  if (other == Incarnation{}) co_return failed(errc::invalid_argument, "the id of a placement is never 0");
  const placement::LifeStep step{placement::LifeStep::Kind::give_way, other};
  co_return co_await cluster.placer().call(step, timeout);
}

Task<Expected<std::vector<ReplicaMove>>> dry_run_task(HostCluster& cluster, placement::Operation operation,
                                                      Duration timeout) {
  // Any other call would bootstrap it.
  if (!cluster.placer().is_in_use()) co_return failed(errc::invalid_argument, "this host has no placement yet");
  const auto* const removal = std::get_if<placement::Remove>(&operation);
  Task<Expected<>> check = removal != nullptr ? cluster.remove({.host = removal->host, .only_checks = true}, timeout)
                                              : cluster.run(placement::Refresh(), timeout);
  if (const Expected<> checked = co_await check; !checked) co_return std::unexpected(checked.error());
  co_return placement::dry_run(std::move(operation), *cluster.placer().map().copy());
}

// The two ways to run them.

// At -O3, GCC 16 takes the inactive member of a moved std::expected for one that is read.
#if defined(__GNUC__) && !defined(__clang__)
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wmaybe-uninitialized"
#endif

std::error_code block_on(Task<Expected<>> task, std::string* reason) {
  if (hosting::WorkerRuntime::is_any_needed_here()) return hand_out(hosting::deadlock_failure(), reason);
  return hand_out(hosting::wait_for(std::move(task)), reason);
}

template <class Plan>
Result<Plan> block_on(Task<Expected<Plan>> task, std::string* reason) {
  if (hosting::WorkerRuntime::is_any_needed_here()) return hand_out(hosting::deadlock_failure(), reason);
  return hosting::result_of(hosting::wait_for(std::move(task)), reason);
}

void complete(detail::Completion<std::error_code, std::string>& done, Expected<> outcome) {
  outcome ? done({}, {}) : done(outcome.error().error, std::move(outcome.error().reason));
}

template <class Plan>
void complete(detail::Completion<std::error_code, Plan, std::string>& done, Expected<Plan> plan) {
  plan ? done({}, *std::move(plan), {}) : done(plan.error().error, {}, std::move(plan.error().reason));
}

/// The task goes on if its call is cancelled.
template <class T, class Done>
void spawn_whole(task::TaskGroup& tasks, Task<T> task, Done done) {
  const auto shared = std::make_shared<Done>(std::move(done));
  const auto end = [shared](T result) { complete(*shared, std::move(result)); };
  const auto fail = [end] { end(std::unexpected(node::failure_by_exception())); };
  if (!tasks.spawn(std::move(task), end, fail)) end(hosting::stop_failure());
}

/// Only a GroupHost hands its Placement out.
hosting::ThreadedProcess& process_of(HostCluster& cluster) {
  return static_cast<hosting::ThreadedProcess&>(cluster.local().process);
}

/// A cancellation destroys the task, and so frees all that it holds. The cluster goes on with what it has recorded.
template <class T, class Done>
void spawn_call(HostCluster& cluster, Task<T> task, Done done) {
  struct OpenCall final : detail::CancelState::Listener {
    void on_cancelled() override { end.set(failed(errc::cancelled)); }
    const task::Future<T> end;
    Done waiting;
  };
  const auto call = std::make_shared<OpenCall>();
  call->waiting = std::move(done);
  call->waiting.tell_cancellation_to(*call);
  if (call->waiting.is_cancelled()) call->on_cancelled();
  const auto end = [call](T result) { complete(call->waiting, std::move(result)); };
  const auto fail = [end] { end(std::unexpected(node::failure_by_exception())); };
  if (!process_of(cluster).calls().spawn(task::race(std::move(task), call->end), end, fail))
    end(hosting::stop_failure());
}

#if defined(__GNUC__) && !defined(__clang__)
#pragma GCC diagnostic pop
#endif

}  // namespace

// NOLINTBEGIN(performance-unnecessary-value-param): the public signatures take the options by value
std::error_code Placement::create_groups(std::vector<GroupId> groups, PlacementOptions options, std::string* reason) {
  return block_on(creation_task(cluster_, std::move(groups), std::move(options)), reason);
}
void Placement::begin_create_groups(std::vector<GroupId> groups, PlacementOptions options, Completion done) {
  spawn_call(cluster_, creation_task(cluster_, std::move(groups), std::move(options)), std::move(done));
}

std::error_code Placement::delete_groups(std::vector<GroupId> groups, PlacementOptions options, std::string* reason) {
  return block_on(deletion_task(cluster_, std::move(groups), options.timeout), reason);
}
void Placement::begin_delete_groups(std::vector<GroupId> groups, PlacementOptions options, Completion done) {
  spawn_call(cluster_, deletion_task(cluster_, std::move(groups), options.timeout), std::move(done));
}

std::error_code Placement::move_replica(ReplicaMove move, PlacementOptions options, std::string* reason) {
  return block_on(cluster_.run(placement::Move{move.group, move.from, move.to, options.only_waits}, options.timeout),
                  reason);
}
void Placement::begin_move_replica(ReplicaMove move, PlacementOptions options, Completion done) {
  spawn_call(cluster_,
             cluster_.run(placement::Move{move.group, move.from, move.to, options.only_waits}, options.timeout),
             std::move(done));
}

std::error_code Placement::add_host(Peer host, PlacementOptions options, std::string* reason) {
  return block_on(addition_task(cluster_, std::move(host), options.timeout), reason);
}
void Placement::begin_add_host(Peer host, PlacementOptions options, Completion done) {
  spawn_call(cluster_, addition_task(cluster_, std::move(host), options.timeout), std::move(done));
}

std::error_code Placement::remove_host(NodeId host, PlacementOptions options, std::string* reason) {
  return block_on(cluster_.remove({host, options.only_waits}, options.timeout), reason);
}
void Placement::begin_remove_host(NodeId host, PlacementOptions options, Completion done) {
  spawn_call(cluster_, cluster_.remove({host, options.only_waits}, options.timeout), std::move(done));
}

std::error_code Placement::rebalance(PlacementOptions options, std::string* reason) {
  return block_on(cluster_.run(placement::Rebalance{.has_begun = options.only_waits}, options.timeout), reason);
}
void Placement::begin_rebalance(PlacementOptions options, Completion done) {
  spawn_call(cluster_, cluster_.run(placement::Rebalance{.has_begun = options.only_waits}, options.timeout),
             std::move(done));
}

Result<std::vector<ReplicaMove>> Placement::plan_remove_host(NodeId host, PlacementOptions options,
                                                             std::string* reason) {
  return block_on(dry_run_task(cluster_, placement::Remove{host}, options.timeout), reason);
}
void Placement::begin_plan_remove_host(NodeId host, PlacementOptions options, MovesCompletion done) {
  spawn_call(cluster_, dry_run_task(cluster_, placement::Remove{host}, options.timeout), std::move(done));
}

Result<std::vector<ReplicaMove>> Placement::plan_rebalance(PlacementOptions options, std::string* reason) {
  return block_on(dry_run_task(cluster_, placement::Rebalance(), options.timeout), reason);
}
void Placement::begin_plan_rebalance(PlacementOptions options, MovesCompletion done) {
  spawn_call(cluster_, dry_run_task(cluster_, placement::Rebalance(), options.timeout), std::move(done));
}

std::error_code Placement::set_replicas(std::vector<GroupId> groups, std::size_t replicas, PlacementOptions options,
                                        std::string* reason) {
  return block_on(resizing_task(cluster_, {std::move(groups), replicas, options.only_waits}, options.timeout), reason);
}
void Placement::begin_set_replicas(std::vector<GroupId> groups, std::size_t replicas, PlacementOptions options,
                                   Completion done) {
  spawn_call(cluster_, resizing_task(cluster_, {std::move(groups), replicas, options.only_waits}, options.timeout),
             std::move(done));
}

std::error_code Placement::cancel_moves(PlacementOptions options, std::string* reason) {
  return block_on(cluster_.run(placement::Cancel{}, options.timeout), reason);
}
void Placement::begin_cancel_moves(PlacementOptions options, Completion done) {
  spawn_call(cluster_, cluster_.run(placement::Cancel{}, options.timeout), std::move(done));
}

std::error_code Placement::begin_maintenance(NodeId host, PlacementOptions options, std::string* reason) {
  return block_on(cluster_.run(placement::SetMaintenance{host, true}, options.timeout), reason);
}
std::error_code Placement::end_maintenance(NodeId host, PlacementOptions options, std::string* reason) {
  return block_on(cluster_.run(placement::SetMaintenance{host, false}, options.timeout), reason);
}
void Placement::begin_set_maintenance(NodeId host, bool is_on, PlacementOptions options, Completion done) {
  spawn_call(cluster_, cluster_.run(placement::SetMaintenance{host, is_on}, options.timeout), std::move(done));
}

std::error_code Placement::restore(File& backup, PlacementOptions options, std::string* reason) {
  return block_on(restore_task(cluster_, backup, std::move(options)), reason);
}
void Placement::begin_restore(File* backup, PlacementOptions options, Completion done) {
  spawn_whole(process_of(cluster_).restores(), restore_task(cluster_, *backup, std::move(options)), std::move(done));
}

Result<RestorePlan> Placement::plan_restore(File& backup, PlacementOptions options, std::string* reason) {
  return block_on(restore_planning_task(cluster_, backup, std::move(options)), reason);
}
void Placement::begin_plan_restore(File* backup, PlacementOptions options,
                                   detail::Completion<std::error_code, RestorePlan, std::string> done) {
  spawn_whole(process_of(cluster_).restores(), restore_planning_task(cluster_, *backup, std::move(options)),
              std::move(done));
}

Result<RecoveryPlan> Placement::plan_recovery(RecoveryOptions options, std::string* reason) {
  return block_on(planning_task(cluster_, std::move(options)), reason);
}
void Placement::begin_plan_recovery(RecoveryOptions options, PlanCompletion done) {
  spawn_call(cluster_, planning_task(cluster_, std::move(options)), std::move(done));
}

Result<RecoveryPlan> Placement::recover(const RecoveryPlan& plan, PlacementOptions options, std::string* reason) {
  return block_on(recovery_task(cluster_, plan, options.timeout), reason);
}
void Placement::begin_recover(RecoveryPlan plan, PlacementOptions options, PlanCompletion done) {
  spawn_whole(process_of(cluster_).calls(), recovery_task(cluster_, std::move(plan), options.timeout), std::move(done));
}

std::error_code Placement::recover_groups(std::vector<GroupId> groups, PlacementOptions options, std::string* reason) {
  return block_on(own_recovery_task(cluster_, std::move(groups), options.timeout), reason);
}
void Placement::begin_recover_groups(std::vector<GroupId> groups, PlacementOptions options, Completion done) {
  spawn_whole(process_of(cluster_).calls(), own_recovery_task(cluster_, std::move(groups), options.timeout),
              std::move(done));
}

std::error_code Placement::give_way(Incarnation other, PlacementOptions options, std::string* reason) {
  return block_on(giving_way_task(cluster_, other, options.timeout), reason);
}
void Placement::begin_give_way(Incarnation other, PlacementOptions options, Completion done) {
  spawn_call(cluster_, giving_way_task(cluster_, other, options.timeout), std::move(done));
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
  status.log_last = cluster_.placer().status_of(routing::kPlacementGroup).value_or(Status()).log_last;
  status.work = cluster_.placer().work();
  status.restore = cluster_.open_restores().progress();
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
