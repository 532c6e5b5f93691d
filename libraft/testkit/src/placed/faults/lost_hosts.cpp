// See lose_two_hosts().
#include "placed/actor.hpp"

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <set>
#include <utility>

namespace libraft::testkit::placed {
namespace {

using namespace std::chrono_literals;

/// An operator who needs room discards what the host lists.
void run_out_of_space(const Actors& actors, SimulatedHost& host, RandomStream& random) {
  Fleet& fleet = actors.fleet;
  fleet.stage.strike("disk.no_space", host.id());
  host.machine.disk.disk.fill(random.below(32u << 10));
  fleet.run_for(1s);
  if (host.cluster() == nullptr) return;
  for (const SetAsideReplica& replica : host.cluster()->set_aside())
    actors.calls.discard_without_force(host, replica.id);
  fleet.run_for(1s);
  host.machine.disk.disk.free();
}

/// Returns true if it has succeeded.
bool recover_lost(const Actors& actors, SimulatedHost& host, RandomStream& random) {
  const auto result = std::make_shared<std::optional<bool>>();
  const auto first = std::make_shared<GroupRecovery>();
  Recoveries::Call call;
  call.on_plan = [first](const RecoveryPlan& plan) {
    for (const GroupRecovery& each : plan.groups) {
      if (first->survivor == NodeId{} && each.group != GroupId{}) *first = each;
    }
  };
  call.done = [result](const Expected<RecoveryPlan>& planned) { *result = planned.has_value(); };
  actors.recoveries.begin(host, std::move(call));
  // The plan has checked the room, so the volume fills only when the survivor stops its replica.
  const auto is_stopping = [&] {
    return first->survivor != NodeId{} &&
           actors.fleet.host(first->survivor).status(first->group).state > NodeState::running;
  };
  const auto is_due = [&] { return result->has_value() || is_stopping(); };
  if (random.below(2) == 0 && actors.fleet.run_until(is_due, 10s) && is_stopping())
    run_out_of_space(actors, actors.fleet.host(first->survivor), random);
  actors.fleet.run_until([&] { return result->has_value(); }, 10s);
  return result->value_or(false);
}

void replace_lost(const Actors& actors, SimulatedHost& caller, const std::set<NodeId>& lost) {
  Fleet& fleet = actors.fleet;
  Operator& calls = actors.calls;
  for (const NodeId id : lost) {
    const auto spare = std::find_if(fleet.hosts.begin(), fleet.hosts.end(),
                                    [&](const SimulatedHost& each) { return !fleet.started.contains(each.id()); });
    if (spare == fleet.hosts.end()) break;
    actors.faults.start(spare->id());
    calls.added.insert(spare->id());
    calls.ask(caller, calls.addition_of(spare->id()));
    fleet.run_for(1s);
    fleet.stage.strike("operator.remove_lost_host", id);
    calls.removed.insert(id);
    calls.ask(caller, placement::Remove{id});
  }
  fleet.run_for(4s);
  for (const NodeId id : lost) actors.faults.release(id);
}

}  // namespace

void lose_two_hosts(const Actors& actors, RandomStream& random) {
  Fleet& fleet = actors.fleet;
  actors.faults.heal();
  for (int i = 0; i < 3; ++i) actors.calls.change_something();
  fleet.run_for(random.between(1ms, 300ms));
  const Duration lasts = random.below(2) == 0 ? 12s : 60s;
  const std::set<NodeId> lost{fleet.any_host(random).id(), fleet.any_host(random).id()};
  // Where they are a quorum, only they get the last writes.
  if (random.below(2) == 0) {
    actors.faults.split(lost, {});
    for (int tick = 0; tick < 30; ++tick) {
      actors.clients.send(fleet.host(*lost.begin()), {1 + random.below(3)});
      fleet.run_for(50ms);
    }
  }
  for (const NodeId id : lost) {
    fleet.stage.strike(Fault::recover, id);
    actors.faults.hold_down(id, lasts);
  }
  fleet.run_for(3s);
  for (SimulatedHost& each : fleet.hosts) {
    if (!each.is_member() || each.placement() == Incarnation{}) continue;
    if (recover_lost(actors, each, random) && lasts > 12s) replace_lost(actors, each, lost);
    return;
  }
}

}  // namespace libraft::testkit::placed
