#include "placed/operator/mistakes.hpp"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <vector>

namespace libraft::testkit::placed {

using namespace std::chrono_literals;

void Mistakes::tend() {
  while (!steps_.empty() && steps_.begin()->first <= stage_.now()) steps_.extract(steps_.begin()).mapped()();
}

SimulatedHost& Mistakes::any_member() {
  for (int tries = 0; tries < 8; ++tries) {
    SimulatedHost& host = fleet_.any_host(random_);
    if (host.is_member() && !calls_.spared.contains(host.id())) return host;
  }
  return fleet_.any_host(random_);
}

void Mistakes::make_one() {
  const std::uint64_t kind = random_.below(8);
  if (kind == 0) recover_on(any_member(), false);
  if (kind == 1 || kind == 2) recover_across_partition();
  if (kind > 2) recover_after_outage();
}

void Mistakes::recover_across_partition() {
  SimulatedHost& host = any_member();
  stage_.strike("network.partition", host.id());
  const Duration lasts = random_.between(1s, 5s);
  if (random_.below(3) == 0) {  // the host still reaches one other
    const NodeId bridge = any_member().id();
    faults_.split({host.id()}, lasts);
    if (bridge != host.id()) fleet_.network.cut(host.id(), bridge, false);
    if (bridge != host.id()) fleet_.network.cut(bridge, host.id(), false);
  } else {
    faults_.split({host.id(), any_member().id()}, lasts);
  }
  in(random_.between(0ms, 1s), [this, &host] { recover_on(host, random_.below(4) == 0); });
  if (random_.below(4) == 0) in(random_.between(0ms, 2s), [this] { recover_on(any_member(), false); });
}

/// The hosts of a group, or any hosts, fail one after another, so their logs differ. Some return, but may take long to
/// start their replicas.
void Mistakes::recover_after_outage() {
  std::vector<NodeId> victims;
  const GroupId group{1 + random_.below(4)};
  for (const SimulatedHost& host : fleet_.hosts) {
    const bool fails = group.value == 4 ? random_.below(2) == 0 : host.status(group).log_last != LogId{};
    if (!fails || !host.is_member() || calls_.spared.contains(host.id())) continue;
    victims.insert(victims.begin() + static_cast<std::ptrdiff_t>(random_.below(victims.size() + 1)), host.id());
  }
  const Duration pause = random_.between(200ms, 800ms);
  const Duration all_down = pause * static_cast<int>(victims.size());
  Duration after{};
  for (const NodeId id : victims) {
    // The one that fails first mostly returns first.
    const std::uint64_t fate = after == Duration() && random_.below(4) != 0 ? 0 : 1 + random_.below(5);
    const Duration down = fate < 3 ? all_down - after + random_.between(0ms, 300ms) : random_.between(5s, 10s);
    in(after, [this, id, down, is_slow = fate == 1 || fate == 2] {
      stage_.strike("process.outage", id);
      faults_.hold_down(id, down);
      if (is_slow) fleet_.host(id).machine.new_replicas_hang_until = stage_.now() + down + random_.between(2s, 6s);
      in(down, [this, id] { faults_.start(id); });
    });
    after += pause;
  }
  in(all_down + random_.between(300ms, 1500ms), [this] { recover_on(any_member(), random_.below(3) != 0); });
  if (random_.below(4) == 0) in(all_down + random_.between(0ms, 2s), [this] { recover_on(any_member(), false); });
}

void Mistakes::recover_on(SimulatedHost& host, bool is_interrupted) {
  if (calls_.spared.contains(host.id())) return;
  Recoveries::Call call;
  call.options.timeout = random_.between(1s, 3s);
  if (random_.below(3) == 0) call.options.groups = {{1 + random_.below(kGroups)}};
  call.is_on_own_host = !call.options.groups.empty() && random_.below(2) == 0;
  if (random_.below(4) == 0) call.pause = random_.between(0ms, 2s);
  // raftctl names the hosts that it reaches.
  const bool names_hosts = random_.below(is_interrupted ? 8 : 3) == 0;
  for (const SimulatedHost& each : fleet_.hosts) {
    if (names_hosts && each.is_member() && !calls_.spared.contains(each.id())) call.options.alive.push_back(each.id());
  }
  if (is_interrupted) call.timeout = random_.between(300ms, 1500ms);
  if (is_interrupted) call.on_plan = [this](const RecoveryPlan& plan) { interrupt(plan); };
  recoveries_.begin(host, std::move(call));
}

/// A survivor loses its power during the recovery or just after it. The operator gets another host back,
/// and tries again.
void Mistakes::interrupt(const RecoveryPlan& plan) {
  std::vector<NodeId> survivors;
  for (const GroupRecovery& each : plan.groups) {
    if (each.survivor != NodeId{} && fleet_.host(each.survivor).is_up()) survivors.push_back(each.survivor);
  }
  if (survivors.empty()) return;
  const NodeId id = any_of(survivors);
  const auto share = static_cast<std::uint64_t>(std::count(survivors.begin(), survivors.end(), id));
  stage_.strike("process.crash_in_recovery", id);
  Machine& machine = fleet_.host(id).machine;
  if (random_.below(4) == 0) machine.disk.disk.power_off_at(random_.below(400));
  machine.recoveries_until_power_cut = random_.below(3) == 0 ? 1 + random_.below(share) : share;
  faults_.hold_down_after_crash(id, random_.between(5s, 10s));
  in(random_.between(500ms, 1s), [this, id] {
    fleet_.host(id).crash();
    std::vector<NodeId> down;
    for (const NodeId other : fleet_.started) {
      if (other != id && faults_.is_held_down(other)) down.push_back(other);
    }
    if (!down.empty()) faults_.release(any_of(down));
    for (const NodeId other : fleet_.started) faults_.start(other);
    in(random_.between(300ms, 1s), [this] { recover_on(any_member(), false); });
  });
}

void Mistakes::clean_up() {
  SimulatedHost& host = any_member();
  if (host.local() == nullptr) return;
  const std::vector<hosting::SetAside::Item> items = host.local()->records.set_aside().items();
  if (items.empty()) return;
  const std::string& id = items.at(random_.below(items.size())).id;
  const std::uint64_t kind = random_.below(4);
  kind == 0 ? calls_.discard_without_force(host, id) : calls_.save(host, id, kind == 1);
}

}  // namespace libraft::testkit::placed
