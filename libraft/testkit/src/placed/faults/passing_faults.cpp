#include "placed/faults/passing_faults.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <array>
#include <chrono>
#include <string_view>
#include <utility>

namespace libraft::testkit::placed {
namespace {

using namespace std::chrono_literals;

constexpr std::array<std::string_view, 13> kMachineFaults{
    "process.crash",      "process.crash", "process.crash_in_write",
    "process.pause",      "disk.stall",    "process.hung_apply",
    "clock.jump",         "disk.slow",     "disk.no_space",
    "disk.quota",         "disk.error",    "process.stop",
    "process.bad_restore"};
constexpr std::array<std::string_view, 5> kLinkFaults{"network.one_way", "network.clog", "network.flap",
                                                      "network.isolation", "network.isolation"};
constexpr std::array<std::string_view, 7> kBackgroundFaults{
    "network.loss",  "network.burst_loss",  "network.corruption", "network.truncation",
    "network.delay", "network.duplication", "clock.drift"};

}  // namespace

std::vector<std::string> PassingFaults::kinds() {
  std::set<std::string_view> names(kMachineFaults.begin(), kMachineFaults.end());
  names.insert(kLinkFaults.begin(), kLinkFaults.end());
  names.insert(kBackgroundFaults.begin(), kBackgroundFaults.end());
  return {names.begin(), names.end()};
}

void PassingFaults::draw_background() {
  const auto sometimes = [this](std::string_view kind, std::uint32_t ppm) {
    return random_.below(2) != 0 && fleet_.stage.allows(kind) ? ppm : 0;
  };
  LinkFaults faults;
  faults.loss_ppm = sometimes("network.loss", 20'000);
  faults.burst_ppm = sometimes("network.burst_loss", 1000);
  faults.corruption_ppm = sometimes("network.corruption", 2000);
  faults.truncation_ppm = sometimes("network.truncation", 2000);
  faults.tail_ppm = sometimes("network.delay", 10'000);
  faults.tail_max = 2s;
  // Links between regions, with a round trip of up to 200 ms.
  if (const Duration delay = random_.between(2ms, 100ms); faults.tail_ppm != 0 && random_.below(4) == 0) {
    faults.delay_min = delay * 9 / 10;
    faults.delay_max = delay;
  }
  fleet_.network.set_all(faults);
  fleet_.site.duplication_ppm = sometimes("network.duplication", 20'000);
  if (!fleet_.stage.allows("clock.drift")) return;
  for (SimulatedHost& host : fleet_.hosts)
    host.machine.runtime.set_drift(static_cast<std::int32_t>(random_.below(2000)) - 1000);
}

void PassingFaults::start(NodeId id) {
  if (is_held_down(id) || fleet_.scrapped.contains(id)) return;
  fleet_.started.insert(id);
  if (!fleet_.host(id).is_up()) fleet_.host(id).start(software_[id] = draw_software(id));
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
  const std::uint64_t kind = random_.below(kMachineFaults.size() + kLinkFaults.size());
  kind < kMachineFaults.size() ? disturb_machine(host, kind) : disturb_links(host.id(), kind - kMachineFaults.size());
}

void PassingFaults::inject(std::uint64_t event) {
  RandomStream own = fleet_.stage.stream(Draws::nemesis, event);
  std::swap(own, random_);
  inject();
  random_ = own;
}

void PassingFaults::disturb_machine(SimulatedHost& host, std::uint64_t kind) {
  if (!fleet_.stage.allows(kMachineFaults.at(kind))) return;
  fleet_.stage.strike(kMachineFaults.at(kind), host.id());
  SimulatedDisk& disk = host.machine.disk.disk;
  SimulatedRuntime& runtime = host.machine.runtime;
  const Duration lasts = random_.between(10ms, 2s);
  const TimePoint until = fleet_.stage.now() + lasts;
  if (kind <= 1) host.crash();
  if (kind == 2 && host.is_up()) disk.power_off_at(random_.below(20));
  if (kind == 3) runtime.pause_until(until);
  if (kind == 4) runtime.stall_until(until);
  for (Machine::Lanes& lanes : host.machine.lanes) {
    if (kind == 5 && random_.below(2) == 0) lanes.runtime.hang_until(until);
  }
  if (kind == 6) runtime.jump(lasts);
  const Duration error = host.id() == NodeId{1} && kind % 3 == 0 ? lasts + std::chrono::hours(10 * 365 * 24) : lasts;
  runtime.set_wall_offset(kind % 2 == 0 ? error : -error);
  if (kind == 7) runtime.slow_disk(30);
  if (kind == 8) disk.fill(random_.below(2) * random_.below(32u << 10));
  if (kind == 9) disk.fill_quota(random_.below(32u << 10));
  if (kind == 10) {
    disk.fail_next(random_.below(2) == 0 ? FileCall::sync : FileCall::write_at, errc::io_error, random_.below(4));
    broken_.insert(host.id());
  }
  if (kind == 11) host.stop();
  if (kind != 12) return;
  for (SimulatedHost& each : fleet_.hosts) each.machine.restore_time = random_.between(10ms, 3s);
  if (random_.below(3) == 0) return;
  host.machine.fails_restores = true;
  broken_.insert(host.id());
}

void PassingFaults::disturb_links(NodeId id, std::uint64_t kind) {
  if (!fleet_.stage.allows(kLinkFaults.at(kind))) return;
  fleet_.stage.strike(kLinkFaults.at(kind), id);
  SimulatedNetwork& network = fleet_.network;
  const NodeId other = fleet_.any_host(random_).id();
  if (kind == 0 && id != other) network.cut(id, other, true);
  if (kind == 1 && id != other) network.clog(id, other);
  if (kind == 2 && id != other) network.flap(id, other, random_.between(50ms, 1s), random_.between(50ms, 1s));
  if (kind >= 3) split({id}, {});
}

void PassingFaults::split(const std::set<NodeId>& side, Duration time) {
  split_until_ = std::max(split_until_, fleet_.stage.now() + time);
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

void PassingFaults::end_some() {
  const std::uint64_t kind = random_.below(5);
  if (kind < 2 && fleet_.stage.now() >= split_until_) {
    fleet_.stage.trace("the network heals");
    fleet_.network.heal();
  }
  for (const NodeId id : fleet_.started) {
    SimulatedHost& host = fleet_.host(id);
    if (kind > 2) start(id);
    if (kind != 2) continue;
    host.machine.disk.disk.free();
    host.machine.runtime.slow_disk(1);
    host.machine.fails_restores = false;
    // An error of the disk or of a restore fails nodes for good. A full disk must need no restart.
    if (broken_.erase(id) == 0) continue;
    host.crash();
    host.machine.disk.disk.forget_faults();
    start(id);
  }
}

void PassingFaults::heal() {
  fleet_.stage.trace("all faults end");
  fleet_.network.heal();
  fleet_.network.set_all({});
  fleet_.site.duplication_ppm = 0;
  is_held_ = false;
  for (SimulatedHost& host : fleet_.hosts) host.machine.restore_time = {};
  for (const NodeId id : fleet_.started) {
    SimulatedHost& host = fleet_.host(id);
    host.machine.recoveries_until_power_cut = 0;
    host.machine.disk.disk.forget_faults();
    host.machine.disk.disk.free();
    host.machine.runtime.slow_disk(1);
    host.machine.fails_restores = false;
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
