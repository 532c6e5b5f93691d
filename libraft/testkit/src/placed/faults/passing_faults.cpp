#include "placed/faults/passing_faults.hpp"
#include "run/faults/strikes.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <array>
#include <chrono>
#include <limits>

namespace libraft::testkit::placed {
namespace {

using namespace std::chrono_literals;

// clang-format off
/// Some kinds have more weight.
constexpr std::array kStrikes{
    Fault::crash, Fault::crash, Fault::crash, Fault::crash_in_write,
    Fault::crash_in_write, Fault::crash_loop, Fault::power_cut, Fault::late_boots,
    Fault::pause, Fault::pause, Fault::stop, Fault::slow_node,
    Fault::hung_machine, Fault::clock_jump, Fault::bad_restore, Fault::slow_callback,
    Fault::failed_callback, Fault::crowded_budget, Fault::group_restart, Fault::transfer,
    Fault::snapshot,
    Fault::disk_stall, Fault::slow_disk, Fault::no_space, Fault::no_space,
    Fault::small_volume, Fault::small_volume, Fault::sync_error, Fault::write_error,
    Fault::state_error, Fault::state_no_space,
    Fault::partition, Fault::partition, Fault::partition, Fault::one_way,
    Fault::partial, Fault::ring, Fault::flapping, Fault::clog,
    Fault::slow_link, Fault::large_loss,
};
// clang-format on
/// A run with few kinds has more strikes of each.
constexpr int kDrawsOfStrike = 8;

}  // namespace

void PassingFaults::draw_background() {
  const auto if_on = [this](Fault fault, std::uint32_t value) {
    if (stage_.allows(fault)) stage_.faults[std::string(name_of(fault))] = 1;
    return stage_.allows(fault) ? value : 0;
  };
  background_.loss_ppm = if_on(Fault::loss, 20'000);
  background_.burst_ppm = if_on(Fault::burst_loss, 1000);
  background_.corruption_ppm = if_on(Fault::corruption, 2000);
  background_.truncation_ppm = if_on(Fault::truncation, 2000);
  background_.tail_ppm = if_on(Fault::delay_tail, 10'000);
  background_.tail_max = 2s;
  // Links between regions, with a round trip of up to 200 ms.
  if (const Duration delay = random_.between(2ms, 100ms); random_.below(4) < if_on(Fault::delay, 1)) {
    background_.delay_min = delay * 9 / 10;
    background_.delay_max = delay;
  }
  fleet_.network.set_all(background_);
  fleet_.site.duplication_ppm = if_on(Fault::duplication, 20'000);
  fleet_.site.garbles = stage_.allows(Fault::garbled_sector);
  cuts_starts_ = stage_.allows(Fault::crash_in_write);
  for (SimulatedHost& host : fleet_.hosts) {
    SimulatedRuntime& runtime = host.machine.runtime;
    runtime.set_drift((static_cast<std::int32_t>(random_.below(2000)) - 1000) *
                      static_cast<std::int32_t>(if_on(Fault::drift, 1)));
    runtime.jump(random_.between(0h, 24h) * if_on(Fault::skew, 1));
    runtime.set_timer_delay(random_.between(0ms, 10ms) * if_on(Fault::late_timers, 1));
    runtime.slow_down(if_on(Fault::slow_work, 2));
  }
}

void PassingFaults::start(NodeId id) {
  if (is_held_down(id) || fleet_.scrapped.contains(id)) return;
  fleet_.started.insert(id);
  SimulatedHost& host = fleet_.host(id);
  if (host.is_up()) return;
  // The larger numbers reach the nodes while they open and rebuild their storages.
  const bool was_damaged = host.machine.disk.was_damaged;
  if (cuts_starts_ && host.lives() != 0 && random_.chance(was_damaged ? 400'000 : 100'000))
    host.machine.disk.disk.power_off_after(FileCall::write_at, 1 + random_.below(was_damaged ? 60 : 20));
  host.start(software_[id] = draw_software(id));
}

void PassingFaults::start_old(NodeId id) {
  fleet_.started.insert(id);
  founded_old_.insert(id);
  is_held_ = true;
  fleet_.host(id).start(software_[id] = Software::previous);
}

Software PassingFaults::draw_software(NodeId id) {
  const bool is_old = random_.below(2) != 0;
  is_held_ = is_held_ && random_.below(4) != 0;
  const bool may_return = is_held_ && founded_old_.contains(id) && !fleet_.host(id).machine.has_allowed_rise;
  if (is_old && (software_[id] == Software::previous || may_return)) return Software::previous;
  return is_held_ ? Software::held : Software::newest;
}

void PassingFaults::inject() {
  SimulatedHost& host = fleet_.any_host(random_);
  for (int draws = 0; draws < kDrawsOfStrike; ++draws) {
    const Fault fault = kStrikes.at(random_.below(kStrikes.size()));
    if (!stage_.allows(fault)) continue;
    stage_.strike(fault, host.id());
    const Duration lasts = random_.between(10ms, 2s);
    disturb_links(host.id(), fault);
    disturb_process(host, fault, lasts);
    return disturb_disks(host, fault, lasts);
  }
}

void PassingFaults::inject(std::uint64_t event) {
  RandomStream own = stage_.stream(Draws::nemesis, event);
  std::swap(own, random_);
  inject();
  random_ = own;
}

void PassingFaults::disturb_links(NodeId id, Fault fault) {
  SimulatedNetwork& network = fleet_.network;
  const std::vector<NodeId> ids(fleet_.started.begin(), fleet_.started.end());
  const NodeId other = fleet_.any_host(random_).id();
  const Target target{id, other, random_.below(3) == 0 ? random_.draw() : 0, 0, random_.below(2) == 0};
  for (const auto& [from, to] : links_cut_by(fault, ids, target)) network.cut(from, to, from != to);
  for (const NodeId to : fault == Fault::large_loss ? ids : std::vector<NodeId>()) network.lose_large(id, to, true);
  if (id == other) return;
  if (fault == Fault::clog) network.clog(id, other);
  if (fault == Fault::slow_link) network.set_link(id, other, slowed({}));
  const Duration up = random_.between(50ms, 1s);
  if (fault == Fault::flapping) network.flap(id, other, up, random_.between(50ms, 1s));
}

void PassingFaults::disturb_process(SimulatedHost& host, Fault fault, Duration lasts) {
  Machine& machine = host.machine;
  const Duration error = host.id() == NodeId{1} && random_.below(3) == 0 ? lasts + std::chrono::years(10) : lasts;
  machine.runtime.set_wall_offset(random_.below(2) == 0 ? error : -error);
  if (fault == Fault::crash) host.crash();
  if (fault == Fault::crash_loop) crashes_left_[host.id()] = 2 + random_.below(8);
  if (fault == Fault::stop) host.stop();
  if (fault == Fault::pause) machine.runtime.pause_until(stage_.now() + lasts);
  if (fault == Fault::pause && stage_.allows(Fault::suspend)) machine.runtime.suspend();
  if (fault == Fault::slow_node) machine.runtime.slow_down(10);
  if (fault == Fault::clock_jump) machine.runtime.jump(lasts);
  if (fault == Fault::slow_callback) machine.callback_time = random_.below(2) == 0 ? lasts / 10 : 2 * lasts;
  if (fault == Fault::failed_callback) machine.callback_failures = 1 + random_.below(4);
  if (fault == Fault::crowded_budget && host.budget() != nullptr) host.budget()->crowd(random_);
  for (Machine::Lanes& lanes : machine.lanes) {
    if (fault == Fault::hung_machine && random_.below(2) == 0) lanes.runtime.hang_until(stage_.now() + lasts);
  }
  for (SimulatedHost& each : fleet_.hosts) {
    if (fault == Fault::power_cut) each.crash();
    if (fault == Fault::late_boots && each.is_up()) hold_down(each.id(), random_.between(0s, 6s));
    if (fault == Fault::bad_restore) each.machine.restore_time = random_.between(10ms, 3s);
  }
  if (fault == Fault::bad_restore && random_.below(3) != 0) {
    machine.restore_failures = std::numeric_limits<std::uint64_t>::max();
    broken_.insert(host.id());
  }
  const GroupId group{random_.below(4)};
  if (host.local() == nullptr) return;
  host.visit(group, [&](node::Node& node) {
    const auto ignore = [](const auto&...) {};
    if (fault == Fault::transfer)
      node.transfer_leadership(std::nullopt, lasts, detail::make_completion<std::error_code>(ignore));
    if (fault == Fault::snapshot) node.snapshot(lasts, detail::make_completion<std::error_code, LogId>(ignore));
    if (fault != Fault::group_restart || group == GroupId{}) return;
    node.stop({}, detail::make_completion<std::error_code>(ignore));
    stopped_.emplace(host.id(), group);
  });
}

void PassingFaults::disturb_disks(SimulatedHost& host, Fault fault, Duration lasts) {
  SimulatedDisk& disk = host.machine.disk.disk;
  if (fault == Fault::crash_in_write && host.is_up() && random_.below(2) == 0) {
    disk.power_off_at(random_.below(20));
  } else if (fault == Fault::crash_in_write && host.is_up()) {
    host.machine.calls_until_power_cut = random_.below(2) == 0 ? 1 : 2 + random_.below(10);
  }
  if (fault == Fault::disk_stall) host.machine.runtime.stall_until(stage_.now() + lasts);
  if (fault == Fault::slow_disk) host.machine.runtime.slow_disk(30);
  if (fault == Fault::no_space) disk.fill(random_.below(2) == 0 ? 0 : random_.below(32u << 10));
  if (fault == Fault::small_volume) disk.fill_quota(random_.below(32u << 10));
  if (fault == Fault::sync_error || fault == Fault::write_error) {
    disk.fail_next(fault == Fault::sync_error ? FileCall::sync : FileCall::write_at, errc::io_error, random_.below(4));
    broken_.insert(host.id());
  }
  if (!strikes_state_disk(fault) || !stage_.service.handles_disk_errors) return;
  Random random(random_.draw(), 0);
  for (auto& [group, state] : host.machine.disk.states()) strike_state_disk(fault, state.disk, random);
  broken_.insert(host.id());
}

void PassingFaults::tend() {
  for (auto& [id, left] : crashes_left_) {
    if (left == 0 || random_.below(2) == 0) continue;
    if (fleet_.host(id).is_up()) --left;
    fleet_.host(id).is_up() ? fleet_.host(id).crash() : start(id);
  }
  std::erase_if(stopped_, [this](const auto& place) {
    SimulatedHost& host = fleet_.host(place.first);
    if (host.local() == nullptr || host.status(place.second).state != NodeState::stopped || random_.below(8) != 0)
      return false;
    // `groups_exist` would be a lie for a group that has never had a leader.
    const auto has_log = [&place](const SimulatedHost& each) { return each.status(place.second).log_last != LogId{}; };
    if (std::ranges::none_of(fleet_.hosts, has_log)) return false;
    host.call(host.local()->create({place.second}, {.groups_exist = true}),
              [this, id = host.id()](const Expected<>& done) {
                if (!done) broken_.insert(id);
              });
    return true;
  });
}

void PassingFaults::split(const std::set<NodeId>& side, Duration time) {
  split_until_ = std::max(split_until_, stage_.now() + time);
  for (const NodeId id : side) {
    for (const SimulatedHost& other : fleet_.hosts) {
      if (side.contains(other.id())) continue;
      fleet_.network.cut(id, other.id(), true);
      fleet_.network.cut(other.id(), id, true);
    }
  }
}

void PassingFaults::release() {
  down_until_.clear();
  split_until_ = {};
}

void PassingFaults::relieve(SimulatedHost& host) {
  Machine& machine = host.machine;
  machine.disk.disk.free();
  for (auto& [group, state] : machine.disk.states()) {
    state.disk.free();
    state.disk.forget_faults();
  }
  machine.runtime.slow_disk(1);
  machine.runtime.slow_down(1);
  machine.callback_time = {};
  machine.restore_failures = machine.callback_failures = 0;
  if (host.budget() != nullptr) host.budget()->make_room();
}

void PassingFaults::end_some() {
  const std::uint64_t kind = random_.below(5);
  if (kind < 2 && stage_.now() >= split_until_) {
    stage_.trace("the network heals");
    fleet_.network.heal();
    fleet_.network.set_all(background_);
  }
  for (const NodeId id : fleet_.started) {
    SimulatedHost& host = fleet_.host(id);
    if (kind > 2) start(id);
    if (kind != 2) continue;
    relieve(host);
    // An error of the disk or of a restore fails nodes for good. A full disk must need no restart.
    if (broken_.erase(id) == 0) continue;
    host.crash();
    host.machine.disk.disk.forget_faults();
    start(id);
  }
}

void PassingFaults::heal() {
  stage_.trace("all faults end");
  fleet_.network.heal();
  fleet_.network.set_all(background_ = {});
  fleet_.site.duplication_ppm = 0;
  is_held_ = cuts_starts_ = false;
  crashes_left_.clear();
  for (const auto& [id, group] : std::exchange(stopped_, {})) broken_.insert(id);
  for (SimulatedHost& host : fleet_.hosts) host.machine.restore_time = {};
  for (const NodeId id : fleet_.started) {
    SimulatedHost& host = fleet_.host(id);
    host.machine.recoveries_until_power_cut = host.machine.calls_until_power_cut = 0;
    host.machine.disk.disk.forget_faults();
    relieve(host);
    // One that is starting or stopping may be about to end.
    const bool is_upgraded = std::exchange(software_[id], Software::newest) != Software::newest;
    if (broken_.erase(id) != 0 || is_upgraded || host.local() == nullptr) host.crash();
    start(id);
  }
}

void PassingFaults::restart_all() {
  for (const NodeId id : fleet_.started) fleet_.host(id).crash();
  heal();
}

}  // namespace libraft::testkit::placed
