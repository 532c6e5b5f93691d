// Placement: checks the arguments of users, and turns their calls into operations.
#include <libraft/placement.hpp>

#include "base/peer_address.hpp"
#include "base/to_size.hpp"
#include "host/cluster/host_cluster.hpp"
#include "host/cluster/recovery.hpp"
#include "host/cluster/restore.hpp"
#include "host/threads/blocking_call.hpp"
#include "host/threads/worker_runtime.hpp"
#include "transport/tcp/address.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace libraft {
namespace {

using hosting::hand_out;
using hosting::Outcome;

/// Sorts the ids, and drops repeated ones.
Outcome tidy_groups(std::vector<GroupId>& groups) {
  std::sort(groups.begin(), groups.end());
  groups.erase(std::unique(groups.begin(), groups.end()), groups.end());
  if (groups.empty() || groups.front() != GroupId{}) return {};
  return Failure{errc::invalid_argument, "the id of a group must not be 0"};
}

/// Makes the task only if the calling thread may wait for it.
template <class Begin>
std::error_code call(const Begin& begin, std::string* reason) {
  if (hosting::WorkerRuntime::is_any_needed_here()) return hand_out(hosting::deadlock_failure(), reason);
  return hand_out(hosting::wait_for(begin()), reason);
}

std::error_code run(hosting::HostCluster& cluster, placement::Operation operation, Duration timeout,
                    std::string* reason) {
  return call([&] { return cluster.run(std::move(operation), timeout); }, reason);
}

Result<RecoveryPlan> wait_for_plan(hosting::Task<hosting::Planned> task, std::string* reason) {
  if (hosting::WorkerRuntime::is_any_needed_here()) return hand_out(hosting::deadlock_failure(), reason);
  hosting::Planned planned = hosting::wait_for(std::move(task));
  const std::error_code error = hand_out(planned.failure, reason);
  return error ? Result<RecoveryPlan>(error) : std::move(planned.plan);
}

}  // namespace

// NOLINTBEGIN(performance-unnecessary-value-param): released signatures take the options by value
std::error_code Placement::create_groups(std::vector<GroupId> groups, PlacementOptions options, std::string* reason) {
  if (const Outcome failure = tidy_groups(groups)) return hand_out(failure, reason);
  return run(cluster_, placement::Create{std::move(groups), options.replicas}, options.timeout, reason);
}

std::error_code Placement::delete_groups(std::vector<GroupId> groups, PlacementOptions options, std::string* reason) {
  if (const Outcome failure = tidy_groups(groups)) return hand_out(failure, reason);
  return run(cluster_, placement::Delete{std::move(groups)}, options.timeout, reason);
}

std::error_code Placement::move_replica(ReplicaMove move, PlacementOptions options, std::string* reason) {
  return run(cluster_, placement::Move{move.group, move.from, move.to}, options.timeout, reason);
}

std::error_code Placement::add_host(Peer host, PlacementOptions options, std::string* reason) {
  constexpr std::size_t kAddressBytesMax = 1024;
  if (host.id == NodeId{}) return hand_out(Failure{errc::invalid_argument, "the id of a host must not be 0"}, reason);
  if (host.address.size() > kAddressBytesMax || !transport::split_address(base::without_name(host.address))) {
    return hand_out(Failure{errc::invalid_argument, "the address must have a name and a port, such as 10.0.0.4:7000"},
                    reason);
  }
  return run(cluster_, placement::Add{std::move(host)}, options.timeout, reason);
}

std::error_code Placement::remove_host(NodeId host, PlacementOptions options, std::string* reason) {
  return run(cluster_, placement::Remove{host}, options.timeout, reason);
}

std::error_code Placement::rebalance(PlacementOptions options, std::string* reason) {
  return run(cluster_, placement::Rebalance{}, options.timeout, reason);
}

std::error_code Placement::restore(File& backup, PlacementOptions options, std::string* reason) {
  if (const Outcome failure = tidy_groups(options.groups)) return hand_out(failure, reason);
  return call([&] { return hosting::restore_groups(cluster_, backup, std::move(options)); }, reason);
}

Result<RecoveryPlan> Placement::plan_recovery(RecoveryOptions options, std::string* reason) {
  if (const Outcome failure = tidy_groups(options.groups)) return hand_out(failure, reason);
  return wait_for_plan(hosting::plan_recovery(cluster_, std::move(options), {}), reason);
}

Result<RecoveryPlan> Placement::recover(const RecoveryPlan& plan, PlacementOptions options, std::string* reason) {
  RecoveryPlan tidy = plan;
  if (const Outcome failure = tidy_groups(tidy.options.groups)) return hand_out(failure, reason);
  return wait_for_plan(hosting::recover(cluster_, std::move(tidy), {}, options.timeout), reason);
}

std::error_code Placement::recover_groups(std::vector<GroupId> groups, PlacementOptions options, std::string* reason) {
  if (const Outcome failure = tidy_groups(groups)) return hand_out(failure, reason);
  return call([&] { return hosting::recover_on_this_host(cluster_, std::move(groups), options.timeout); }, reason);
}
// NOLINTEND(performance-unnecessary-value-param)

PlacementStatus Placement::status() const {
  using HostState = placement::HostEntry::State;
  using GroupState = placement::GroupEntry::State;
  const std::shared_ptr<const placement::ClusterMap> map = cluster_.placer().map().copy();
  PlacementStatus status{{}, {}, map->rebalance != LogIndex{}};
  status.log_last = cluster_.placer().status_of(routing::kPlacementGroup).value_or(Status()).log_last;
  for (const auto& [id, host] : map->hosts) {
    if (host.state == HostState::removed) continue;
    status.hosts.push_back({id, host.address, host.zone, host.has_joined, host.state == HostState::draining});
  }
  for (const auto& [id, group] : map->groups) {
    if (group.state == GroupState::deleted) continue;
    status.groups.push_back({id, group.state == GroupState::running, base::to_size(group.factor), group.members.voters,
                             group.members.learners, group.target ? group.target->voters : std::vector<NodeId>(),
                             group.leader});
  }
  return status;
}

}  // namespace libraft
