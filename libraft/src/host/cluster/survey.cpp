#include "host/cluster/survey.hpp"

#include "base/descent.hpp"
#include "host/data/folders.hpp"
#include "placement/survey.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace libraft::hosting {
namespace {

using host_rpc::Surveyed;
using routing::kPlacementGroup;

/// Keeps an answer far below the size of a message.
constexpr std::size_t kSurveyedGroupsMax = 1000;
constexpr std::size_t kProblemBytesMax = 400;
/// In election timeouts of the placement group. The caller repeats its request meanwhile.
constexpr int kRecoveryTimeouts = 30;

/// Returns nullopt if the host has no node of the group, or one that another history has stopped.
std::optional<Surveyed> show_node(HostCluster& cluster, GroupId group) {
  std::optional<Surveyed> shown;
  cluster.nodes().visit(group, [&](node::Node& node) {
    const Status status = node.status();
    Surveyed replica;
    replica.group = group;
    replica.founder = node.founder() != Incarnation{} ? node.founder() : status.configuration.founder;
    replica.last = status.log_last;
    replica.knows_leader = placement::knows_leader(status);
    replica.election_timeout = status.options.election_timeout.value_or(Duration{});
    if (!status.repair.empty()) replica.condition = Surveyed::Condition::damaged;
    if (status.state < NodeState::running || status.state == NodeState::stopping)
      replica.condition = Surveyed::Condition::starting;
    // A replica that was never formatted must not hold a recovery up.
    if (placement::waits_for_space(status) && cluster.local().store.replicas_of(group).empty()) {
      replica.condition = Surveyed::Condition::unreadable;
      replica.problem = "it waits for space on its volume";
    }
    if (status.failure && status.log_last == LogId{}) {
      replica.condition = Surveyed::Condition::unreadable;
      replica.problem = status.failure->reason.substr(0, kProblemBytesMax);
    }
    // A plan asks for several election timeouts, so a later answer has the result.
    if (!replica.knows_leader && status.snapshot == LogId{} && status.log_last != LogId{}) node.probe_snapshots();
    if (node.lacks_snapshots() && replica.problem.empty())
      replica.problem = "its state machine has no snapshots. Implement begin_snapshot() and restore()";
    if (status.failure && status.failure->error == errc::identity_mismatch) replica = {.group = group};
    shown = std::move(replica);
  });
  return shown;
}

/// The space that recoveries on this host have, and need.
class Room {
 public:
  explicit Room(const LocalGroups& local) : free_bytes_(local.store.files().free_bytes(local.setup.folder)) {
    sizes_[kPlacementGroup] = bytes_in(local.store.files(), local.store.placement_folder());
    for (const auto& [path, space] : local.store.logs()->spaces()) {
      for (const auto& [group, usage] : space->usages()) sizes_[group] = usage.snapshot + usage.new_log;
    }
  }

  /// A recovery copies the replica aside, and makes the new history from that copy. The shared log may not have freed
  /// the old one by then.
  [[nodiscard]] std::string lack_for(GroupId group) const {
    return sizes_.contains(group) ? lack_for_bytes(2 * sizes_.at(group)) : "";
  }
  [[nodiscard]] std::string lack_for_bytes(std::uint64_t bytes) const {
    if (!free_bytes_ || *free_bytes_ >= bytes) return {};
    return fmt::format("that needs {} bytes, and its volume has {}. Make room there", bytes, *free_bytes_);
  }

 private:
  const Result<std::uint64_t> free_bytes_;
  std::map<GroupId, std::uint64_t> sizes_;
};

void show_group(HostCluster& cluster, GroupId group, bool has_quorum, const Room& room,
                std::vector<Surveyed>& replicas) {
  LocalGroups& local = cluster.local();
  // In this order, a replica that is being set aside appears at least once.
  std::optional<Surveyed> running = show_node(cluster, group);
  const bool is_stored = !local.store.replicas_of(group).empty();
  if (running && !local.records.foreign().contains(group)) {
    running->has_quorum = has_quorum;
    if (running->problem.empty()) running->problem = room.lack_for(group);
    replicas.push_back(*std::move(running));
  } else if (!running && is_stored) {
    replicas.push_back({.group = group, .condition = Surveyed::Condition::starting});
  }
  for (const SetAside::Item& item : local.records.set_aside().items_of(group)) {
    if (item.record.step == SetAsideRecord::Step::discarded) continue;
    const auto condition = item.record.is_forked ? Surveyed::Condition::forked : Surveyed::Condition::set_aside;
    replicas.push_back(
        {group, condition, item.record.founder, item.record.last, false, false, {}, room.lack_for_bytes(item.bytes)});
  }
}

Task<Expected<>> recover_placement(HostCluster& cluster, host_rpc::RecoveryWanted::Group wanted) {
  const Duration timeout = kRecoveryTimeouts * cluster.placer().timeout();
  const placement::LifeStep step{placement::LifeStep::Kind::recover, wanted.founder};
  Expected<> done = co_await cluster.placer().call(step, timeout);
  const placement::Operation note = placement::NoteRecovery{wanted.founder, wanted.parent};
  if (!done) co_return done;
  co_return co_await cluster.run(note, timeout);
}

Task<Expected<>> recover_one(HostCluster& cluster, host_rpc::RecoveryWanted::Group wanted) {
  const Surveyed present = show_node(cluster, wanted.group).value_or(Surveyed());
  if (present.condition == Surveyed::Condition::starting) co_return failed(errc::timeout, "the replica is starting");
  const bool is_recovered = present.founder == wanted.founder;
  const bool is_as_planned = !present.knows_leader && (present.last == LogId{} || present.founder == wanted.parent);
  if (!base::supersedes(wanted.founder, wanted.parent) || (!is_recovered && !is_as_planned)) {
    co_return failed(errc::cancelled, fmt::format("{} has changed on host {} since the plan was made. Make a new one",
                                                  name_of(wanted.group), cluster.local().setup.id.value));
  }
  if (wanted.group == kPlacementGroup) co_return co_await recover_placement(cluster, wanted);
  if (cluster.placer().is_in_use())
    co_return failed(errc::cancelled, "the hosts have a placement by now. Make a new plan");
  placement::Branch unused;
  if (auto done = co_await cluster.removals().recover(wanted.group, wanted.founder, unused); !done) co_return done;
  const task::Future<std::error_code> led;
  const Duration timeout = kRecoveryTimeouts * cluster.placer().timeout();
  if (cluster.nodes().visit(wanted.group,
                            [&](node::Node& node) { node.wait_leader(timeout, task::completion_of<NodeId>(led)); }))
    co_await led.within(cluster.placer().timeout());
  co_return {};
}

}  // namespace

Task<Answer> survey(HostCluster& cluster, host_rpc::SurveyWanted wanted) {
  LocalGroups& local = cluster.local();
  host_rpc::Survey answer;
  answer.id = wanted.id;
  if (cluster.placer().is_removed()) co_return host_rpc::Body(std::move(answer));
  for (const auto& [host, is_reachable] : cluster.channel().hosts()) {
    if (is_reachable) answer.reachable.push_back(host);
  }
  std::map<GroupId, Incarnation> deleted;
  if (cluster.placer().status_of(kPlacementGroup).value_or(Status()).versions.cluster > kOldestClusterVersion) {
    deleted = placement::deleted_histories(*cluster.placer().map().copy(),
                                           [&local](GroupId group) { return local.records.is_deleted(group); });
  }
  std::set<GroupId> all(wanted.groups.begin(), wanted.groups.end());
  if (all.empty()) {
    for (const GroupId group : local.table->groups()) all.insert(group);
    for (const GroupId group : local.store.logs()->groups()) all.insert(group);
    for (const SetAside::Item& item : local.records.set_aside().items()) all.insert(item.record.group);
  }
  all.insert(kPlacementGroup);
  for (const auto& [group, founder] : deleted) all.insert(group);  // they belong to the survey of the placement
  std::vector<GroupId> groups(all.lower_bound(wanted.first), all.end());
  if (groups.size() > kSurveyedGroupsMax) answer.next = groups[kSurveyedGroupsMax];
  groups.resize(std::min(groups.size(), kSurveyedGroupsMax));

  const std::vector<task::Future<std::error_code>> reads(groups.size());
  ReadOptions options;
  options.timeout = cluster.placer().timeout();
  for (std::size_t i = 0; i < groups.size(); ++i) {
    bool has_begun = false;
    cluster.nodes().visit(groups[i], [&](node::Node& node) {
      has_begun = node.leader().has_value();
      if (has_begun) node.read_index(options, task::completion_of<LogIndex>(reads[i]));
    });
    if (!has_begun) reads[i].set(errc::no_leader);
  }
  std::vector<std::error_code> errors;
  for (const task::Future<std::error_code>& read : reads) {
    const std::error_code error = co_await read.get();
    errors.push_back(error);
  }
  const Room room(local);
  for (std::size_t i = 0; i < groups.size(); ++i) {
    show_group(cluster, groups[i], !errors[i], room, answer.replicas);
    if (deleted.contains(groups[i]))
      answer.replicas.push_back({groups[i], Surveyed::Condition::deleted, deleted.at(groups[i])});
  }
  co_return host_rpc::Body(std::move(answer));
}

Task<Answer> recover_here(HostCluster& cluster, host_rpc::RecoveryWanted wanted) {
  Expected<> outcome;
  for (const host_rpc::RecoveryWanted::Group& group : wanted.groups) {
    keep_first(outcome, co_await recover_one(cluster, group));
  }
  host_rpc::RecoveryResult result{wanted.id, {}, {}};
  result.error = hand_out(outcome, &result.reason);
  co_return host_rpc::Body(std::move(result));
}

}  // namespace libraft::hosting
