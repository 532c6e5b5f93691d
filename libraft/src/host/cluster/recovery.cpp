#include "host/cluster/recovery.hpp"

#include "base/descent.hpp"
#include "base/index_bump.hpp"
#include "host/cluster/assessment.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <span>
#include <utility>

namespace libraft::hosting {
namespace {

using placement::Choice;
using routing::kPlacementGroup;

/// Keeps a request far below the size of a message, and its work within the time after which it is repeated.
constexpr std::size_t kGroupsOfRequest = 100;
/// How long Placement::recover_groups waits for silent hosts and unknown logs, in election timeouts of the placement.
constexpr int kKnownLogTimeouts = 15;

class Recovery {
 public:
  Recovery(HostCluster& cluster, RecoveryPlan plan, NodeId only_survivor, Duration timeout)
      : cluster_(cluster),
        process_(cluster.local().process),
        inquiry_{plan.options, only_survivor},
        deadline_(node::deadline_after(process_.now(), timeout)),
        result_{std::move(plan.answering), std::move(plan.lost), {}, std::move(plan.options)} {
    for (const GroupRecovery& each : plan.groups) {
      planned_[each.group] = each.survivor;
      inquiry_.known.insert(each.group);
    }
  }

  Task<Expected<RecoveryPlan>> run() {
    Expected<> done = co_await look_again();
    const bool lacks_placement = !found_.choices.empty() && found_.choices.front().group == kPlacementGroup;
    if (done && lacks_placement) done = co_await recover_placement();
    if (done) done = co_await recover_groups();
    if (done) done = co_await note_completion();
    co_return done.transform([this] { return std::move(result_); });
  }

 private:
  [[nodiscard]] Duration left() const { return time_left(deadline_, process_.now()); }
  [[nodiscard]] bool is_planned(const Choice& choice) const {
    return choice.survivor != NodeId{} && planned_.contains(choice.group) &&
           planned_.at(choice.group) == choice.survivor;
  }
  [[nodiscard]] Incarnation founder_for(const Choice& choice) const {
    return base::child_of(choice.parent, base::Descent::recovery, {process_.draw()});
  }

  Task<Expected<>> look_again() {
    found_ = co_await assess(cluster_, inquiry_);
    if (!found_.outcome || found_.choices.empty() || found_.answering == result_.answering) co_return found_.outcome;
    co_return failed(errc::cancelled, "other hosts answer than when the plan was made. Make a new plan");
  }

  Task<Expected<>> recover_placement() {
    const Choice choice = found_.choices.front();
    if (choice.survivor == NodeId{}) {
      std::string reason = choice.reason;
      reason.pop_back();
      co_return failed(errc::no_majority, "the placement group cannot be recovered. " + reason);
    }
    if (!is_planned(choice))
      co_return failed(errc::cancelled, "the placement group has changed since the plan was made. Make a new plan");
    const std::vector<host_rpc::RecoveryWanted::Group> wanted{{kPlacementGroup, choice.parent, founder_for(choice)}};
    Expected<> done = co_await ask(choice.survivor, wanted);
    if (!done) co_return done;
    result_.groups.push_back({kPlacementGroup, choice.survivor, choice.reason});
    // This host joins the new placement when that greets it.
    const placement::Operation refresh = placement::Refresh();
    done = co_await cluster_.run(refresh, left());
    placement::Delete again;
    const std::shared_ptr<const placement::ClusterMap> map = cluster_.placer().map().copy();
    for (const auto& [group, founder] : choice.deleted) {
      if (map->find(group) != nullptr && map->find(group)->founder == founder) again.groups.push_back(group);
    }
    if (done && !again.groups.empty()) done = co_await cluster_.run(std::move(again), left());
    if (done) done = co_await look_again();
    if (done && !found_.choices.empty() && found_.choices.front().group == kPlacementGroup)
      done = failed(errc::cancelled, "the placement group has lost its quorum again. Make a new plan");
    co_return done;
  }

  Task<Expected<>> recover_groups() {
    placement::Replace replace;
    std::map<NodeId, std::vector<host_rpc::RecoveryWanted::Group>> shares;
    for (const Choice& choice : found_.choices) {
      if (!is_planned(choice)) {
        const char* const changed = "Its survivor is not that of the plan. Make a new plan.";
        result_.groups.push_back({choice.group, {}, choice.survivor == NodeId{} ? choice.reason : changed});
        continue;
      }
      result_.groups.push_back({choice.group, choice.survivor, choice.reason});
      const Incarnation founder = founder_for(choice);
      // No history has the founder that is just drawn, so the operation then only waits.
      const Incarnation replaces = choice.kind == Choice::Kind::under_way ? founder : choice.replaces;
      if (found_.has_placement) replace.groups.push_back({choice.group, replaces, founder, choice.survivor});
      if (!found_.has_placement) shares[choice.survivor].push_back({choice.group, choice.parent, founder});
    }
    Expected<> done;
    if (!replace.groups.empty()) done = co_await cluster_.run(std::move(replace), left());
    if (!done && done.error().error == errc::timeout) explain_timeout(done.error());
    for (const std::pair<const NodeId, std::vector<host_rpc::RecoveryWanted::Group>>& share : shares) {
      for (std::span<const host_rpc::RecoveryWanted::Group> rest = share.second; done && !rest.empty();) {
        const auto part = rest.first(std::min(rest.size(), kGroupsOfRequest));
        rest = rest.subspan(part.size());
        done = co_await ask(share.first, part);
      }
    }
    co_return done;
  }

  /// The map does not learn why a survivor cannot start, so only the replicas of this host can tell.
  void explain_timeout(Failure& timeout) const {
    for (const GroupRecovery& each : result_.groups) {
      const Replica replica = cluster_.local().table->find(each.group);
      const std::optional<Failure> cause = replica.node ? replica.node->status().failure : std::nullopt;
      if (!cause || cause->error != errc::no_snapshot) continue;
      timeout = {cause->error, fmt::format("{} could not start: {}", name_of(each.group), cause->reason)};
      return;
    }
  }

  /// Repeats the request, because it or its answer may get lost.
  Task<Expected<>> ask(NodeId host, std::span<const host_rpc::RecoveryWanted::Group> groups) {
    HostCluster::Exchange exchange(cluster_);
    const host_rpc::RecoveryWanted wanted{exchange.id, {groups.begin(), groups.end()}};
    const Duration pause = 2 * cluster_.placer().timeout();
    while (process_.now() < deadline_) {
      if (cluster_.local().is_closed()) co_return failed(errc::interrupted, "the host has stopped");
      exchange.send(host, wanted);
      const Answer answer = co_await exchange.answer.within(std::min(pause, left()));
      const auto* const result = answer ? std::get_if<host_rpc::RecoveryResult>(&*answer) : nullptr;
      if (result != nullptr) co_return result->error ? failed(result->error, result->reason) : Expected<>();
    }
    co_return failed(errc::timeout,
                     fmt::format("waiting for host {} to recover {}", host.value, name_of(groups.front().group)));
  }

  /// A repeated call also completes an earlier one that was interrupted.
  Task<Expected<>> note_completion() {
    const std::optional<Status> own = cluster_.placer().status_of(kPlacementGroup);
    if (!own || !own->leader || !base::is_bumped(own->log_last.index)) co_return {};
    const placement::Operation note = placement::NoteRecovery{own->configuration.founder, {}, true};
    co_return co_await cluster_.run(note, left());
  }

  HostCluster& cluster_;
  Process& process_;
  Inquiry inquiry_;
  const TimePoint deadline_;
  std::map<GroupId, NodeId> planned_;
  Assessment found_;
  RecoveryPlan result_;
};

}  // namespace

Task<Expected<RecoveryPlan>> plan_recovery(HostCluster& cluster, RecoveryOptions options, NodeId only_survivor) {
  const Inquiry inquiry{options, only_survivor};
  Assessment found = co_await assess(cluster, inquiry);
  if (!found.outcome) co_return std::unexpected(found.outcome.error());
  RecoveryPlan plan{std::move(found.answering), std::move(found.lost), {}, std::move(options)};
  for (const Choice& choice : found.choices) plan.groups.push_back({choice.group, choice.survivor, choice.reason});
  co_return plan;
}

Task<Expected<RecoveryPlan>> recover(HostCluster& cluster, RecoveryPlan plan, NodeId only_survivor, Duration timeout) {
  Recovery recovery(cluster, std::move(plan), only_survivor, timeout);
  co_return co_await recovery.run();
}

Task<Expected<>> recover_on_this_host(HostCluster& cluster, std::vector<GroupId> groups, Duration timeout) {
  LocalGroups& local = cluster.local();
  const auto no_data = [](GroupId group) {
    return failed(errc::invalid_argument, fmt::format("this host has no usable data of group {}", group.value));
  };
  for (const GroupId group : groups) {
    const Replica replica = local.table->find(group);
    const Status status = replica.node ? replica.node->status() : Status();
    // A node that has failed or repairs its data may show no log. One that a recovery has stopped must not supersede
    // it.
    const bool is_superseded = status.failure && status.failure->error == errc::identity_mismatch;
    const bool has_data = status.log_last != LogId{} || status.failure || !status.repair.empty();
    if ((!has_data || is_superseded) && local.records.set_aside().items_of(group).empty()) co_return no_data(group);
  }
  const TimePoint deadline = node::deadline_after(local.process.now(), timeout);
  const bool is_for_placement = groups.empty();
  RecoveryOptions options{std::move(groups), {}, timeout};
  if (is_for_placement) options.groups.push_back(kPlacementGroup);
  options.timeout = std::min(timeout, kKnownLogTimeouts * cluster.placer().timeout());
  Expected<RecoveryPlan> plan = co_await plan_recovery(cluster, options, local.setup.id);
  if (plan) plan = co_await recover(cluster, *plan, local.setup.id, time_left(deadline, local.process.now()));
  if (!plan) co_return std::unexpected(plan.error());
  const auto left = std::ranges::find(plan->groups, NodeId{}, &GroupRecovery::survivor);
  if (left == plan->groups.end()) co_return {};
  co_return failed(errc::invalid_argument, fmt::format("{} was not recovered. {}", name_of(left->group),
                                                       left->reason.substr(0, left->reason.size() - 1)));
}

/// A copy on another host proves nothing, because the operator may discard that one at the same time. A quorum does.
Task<Expected<>> discard_unless_last(HostCluster& cluster, std::string id) {
  LocalGroups& local = cluster.local();
  const std::optional<SetAside::Item> item = local.records.set_aside().find(id);
  if (item && !local.records.set_aside().is_needed_by_recovery(*item)) {
    const GroupId group = item->record.group;
    const bool is_log = !item->lost_log.empty();  // which may have any group
    Inquiry inquiry{{is_log ? std::vector<GroupId>() : std::vector{group}, {}, Duration::zero()}};
    if (!item->is_placement()) inquiry.known = {kPlacementGroup};
    const Assessment found = co_await assess(cluster, inquiry);
    const std::shared_ptr<const placement::ClusterMap> map = cluster.placer().map().copy();
    const auto lacking = std::find_if(found.choices.begin(), found.choices.end(), [&](const Choice& each) {
      const bool is_deleted = map->find(each.group) != nullptr && map->find(each.group)->is_gone();
      return (is_log ? each.group != kPlacementGroup : each.group == group) && !is_deleted;
    });
    if (lacking != found.choices.end() || (!found.outcome && found.choices.empty())) {
      const std::string why = lacking != found.choices.end() ? "shows no quorum" : "cannot be asked from this host";
      co_return failed(errc::invalid_argument,
                       fmt::format("{} may be the last copy of {}, which {}. Save it, or recover the group. To lose "
                                   "its writes, force the deletion",
                                   id, name_of(lacking != found.choices.end() ? lacking->group : group), why));
    }
  }
  co_return co_await cluster.removals().discard(std::move(id), Removals::Discard::unless_needed);
}

}  // namespace libraft::hosting
