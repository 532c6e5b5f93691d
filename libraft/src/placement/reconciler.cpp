#include "placement/reconciler.hpp"

#include "placement/survey.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace libraft::placement {

Reconciler::Reconciler(const Context& context, task::TaskGroup& tasks)
    : context_(context),
      tasks_(tasks),
      agent_(context.setup.self, kDownTimeouts * context.timeout),
      voters_({context.setup.options.core.heartbeat_interval, context.timeout, context.setup.replace_after}),
      reports_(context.self, context.timeout / 2,
               context.setup.replace_after.value_or(kDownTimeouts * context.timeout)) {}

Reconciler::Outcome Reconciler::run(const ClusterMap& map, const Status* own, const std::set<NodeId>& unreachable,
                                    std::vector<Command>& commands) {
  Host& host = context_.host;
  const TimePoint now = context_.runtime.now();
  reports_.add_loading(commands, map, host.loaded(), now);
  if (own == nullptr) return {Duration::max()};

  const bool is_sweep = now >= sweep_at_ || agent_.needs_sweep(map);
  std::vector<GroupId> groups = host.take_changes();
  if (is_sweep) groups = host.groups();
  // The map may have forgotten groups while this host was down.
  if (!std::exchange(has_decided_, true)) again_ = host.recorded();
  std::ranges::copy(std::exchange(again_, {}), std::back_inserter(groups));
  voters_.begin_round(map, now);
  Steps steps = agent_.decide(map, {groups, [&](GroupId group) { return look_at(map, group, commands); },
                                    [&host](GroupId group) { return host.is_declined(group); }, now, own, is_sweep,
                                    unreachable, is_placement_new_});
  host.change_replicas(steps);
  begin_requests(steps);
  reports_.add_to(steps, map, is_sweep ? std::optional(host.measure()) : std::nullopt, host.problem(), now);
  std::ranges::move(steps.commands, std::back_inserter(commands));

  // No change of the map tells of an election that a host in maintenance has won.
  const bool is_watchful = voters_.has_suspects() || map.is_in_maintenance(context_.self);
  if (is_sweep) sweep_at_ = now + (is_watchful ? context_.timeout / 2 : 2 * context_.timeout);
  return {sweep_at_ - now, steps.is_waiting, steps.creations.empty() && !host.loaded() && !map.hosts.empty()};
}

std::optional<Agent::Seen> Reconciler::look_at(const ClusterMap& map, GroupId group, std::vector<Command>& commands) {
  std::optional<Agent::Seen> seen;
  context_.host.visit(group, [&seen](node::Node& node) {
    seen = {node.status(), node.founder(), node.is_quarantined(), false, node.awaits_cluster()};
  });
  const GroupEntry* const entry = map.find(group);
  if (seen && seen->status.role == Role::leader && seen->status.state == NodeState::running && entry != nullptr &&
      entry->state == GroupEntry::State::running && entry->founder == seen->status.configuration.founder) {
    voters_.look_at_voters(map, *entry, seen->status, commands);
  } else {
    voters_.forget(group);
  }
  if (!seen) return seen;
  seen->is_foreign = context_.host.is_foreign(group);
  seen->is_busy = busy_.contains(group);
  Survey survey = survey_of(map, *seen);
  seen->is_ahead = survey.is_ahead;
  if (!survey.corrections.empty()) again_.push_back(group);
  std::ranges::move(survey.corrections, std::back_inserter(commands));
  return seen;
}

void Reconciler::begin_requests(Steps& steps) {
  using End = task::Future<std::error_code>;
  const Duration timeout = context_.timeout;
  for (const GroupId group : steps.confirmations) {
    begin(Request::confirmation, group, [timeout](node::Node& node, const End& end) {
      ReadOptions options;
      options.timeout = timeout;
      node.read_index(options, task::completion_of<LogIndex>(end));
    });
  }
  for (const auto& [group, heir] : steps.transfers) {
    begin(Request::transfer, group,
          [&](node::Node& node, const End& end) { node.transfer_leadership(heir, timeout, task::completion_of(end)); });
  }
  // A change goes on after its timeout, and the next rounds see how far it is.
  for (Steps::Change& change : steps.changes) {
    begin(Request::change, change.group, [&](node::Node& node, const End& end) {
      ChangeOptions options;
      options.timeout = 2 * timeout;
      options.only_after = change.only_after;
      node.change_membership(std::move(change.goal), options, task::completion_of(end));
    });
    steps.is_waiting = true;
  }
}

/// Only a success begins the next round at once, because that round repeats a request that has failed.
void Reconciler::begin(Request request, GroupId group,
                       const std::function<void(node::Node&, const task::Future<std::error_code>&)>& send) {
  const task::Future<std::error_code> end;
  if (!context_.host.visit(group, [&](node::Node& node) { send(node, end); })) return;
  if (request != Request::change) busy_.insert(group);
  const auto on_ended = [this, request, group](std::error_code error) {
    if (request != Request::change) busy_.erase(group);
    if (error) return;
    if (request == Request::confirmation) agent_.on_confirmed(group);
    context_.changed->notify();
  };
  tasks_.spawn(end.get(), on_ended, [] {});
}

void Reconciler::on_step(const LifeStep& step, bool has_succeeded) {
  using Kind = LifeStep::Kind;
  sweep_at_ = TimePoint::min();
  if (has_succeeded && (step.kind == Kind::follow || step.kind == Kind::give_way || step.kind == Kind::recover))
    is_placement_new_ = true;
}

void Reconciler::hold(GroupId group, LogIndex from) {
  reports_.hold(group, from);
  const auto is_first = [group](const ClusterMap& map) {
    return map.find(group) != nullptr && map.find(group)->held_from == LogIndex{};
  };
  if (context_.map->read(is_first)) context_.changed->notify();
}

}  // namespace libraft::placement
