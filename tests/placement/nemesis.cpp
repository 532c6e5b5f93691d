#include "placement/nemesis.hpp"

#include "core/members.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <iterator>

namespace placement_test {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t kMachineFaults = 11;
constexpr std::uint64_t kLinkFaults = 5;

}  // namespace

void Nemesis::begin(std::uint64_t founders) {
  const auto sometimes = [this](std::uint32_t ppm) { return random_.below(2) == 0 ? 0 : ppm; };
  kit::LinkFaults faults;
  faults.loss_ppm = sometimes(20'000);
  faults.burst_ppm = sometimes(1000);
  faults.corruption_ppm = sometimes(2000);
  faults.truncation_ppm = sometimes(2000);
  faults.tail_ppm = sometimes(10'000);
  faults.tail_max = 2s;
  cluster_.network.set_all(faults);
  cluster_.stage.duplication_ppm = sometimes(20'000);
  for (SimulatedHost& host : cluster_.hosts)
    host.machine().set_drift(static_cast<std::int32_t>(random_.below(2000)) - 1000);
  for (NodeId id{1}; id.value <= founders; ++id.value) {
    started_.insert(id);
    if (event_ == Event::upgrade) old_.insert(id);
    cluster_.host(id).start(event_ == Event::upgrade);
  }
}

NodeId Nemesis::any_started() {
  return *std::next(started_.begin(), static_cast<std::ptrdiff_t>(random_.below(started_.size())));
}

void Nemesis::start(NodeId id) {
  started_.insert(id);
  // An upgrade takes some restarts.
  if (!cluster_.host(id).is_up() && random_.below(2) == 0) old_.erase(id);
  cluster_.host(id).start(old_.contains(id));
}

// Faults that pass.

void Nemesis::inject_fault() {
  const NodeId id = any_started();
  const std::uint64_t kind = random_.below(kMachineFaults + kLinkFaults);
  cluster_.stage.trace(fmt::format("fault {} on host {}", kind, id.value));
  kind < kMachineFaults ? disturb_machine(cluster_.host(id), kind) : disturb_links(id, kind - kMachineFaults);
}

void Nemesis::disturb_machine(SimulatedHost& host, std::uint64_t kind) {
  kit::SimulatedDisk& disk = host.folder().disk;
  const Duration lasts = random_.between(10ms, 2s);
  const libraft::TimePoint until = cluster_.stage.heap.now() + lasts;
  if (kind <= 1) host.crash();
  if (kind == 2 && host.is_up()) disk.power_off_at(random_.below(20));
  if (kind == 3) host.machine().pause_until(until);
  if (kind == 4) host.machine().stall_until(until);
  if (kind == 5) host.hang_state_machines_until(until);
  if (kind == 6) host.machine().jump(lasts);
  if (kind == 7) host.machine().slow_disk(30);
  if (kind == 8) disk.fill(random_.below(2) * random_.below(32u << 10));
  if (kind == 9) disk.fill_quota(random_.below(32u << 10));
  if (kind == 10) {
    disk.fail_next(random_.below(2) == 0 ? kit::FileCall::sync : kit::FileCall::write_at, libraft::errc::io_error,
                   random_.below(4));
    broken_.insert(host.setup.id);
  }
}

void Nemesis::disturb_links(NodeId id, std::uint64_t kind) {
  kit::SimulatedNetwork& network = cluster_.network;
  const NodeId other = any_started();
  cluster_.stage.trace(fmt::format("  with host {}", other.value));
  if (kind == 0 && id != other) network.cut(id, other, true);
  if (kind == 1 && id != other) network.clog(id, other);
  if (kind == 2 && id != other) network.flap(id, other, random_.between(50ms, 1s), random_.between(50ms, 1s));
  for (const NodeId each : started_) {
    if (kind < 3 || each == id) continue;
    network.cut(id, each, true);
    network.cut(each, id, true);
  }
}

void Nemesis::end_fault() {
  const std::uint64_t kind = random_.below(5);
  if (kind < 2) return cluster_.network.heal();
  for (const NodeId id : started_) {
    if (kind == 2) {
      cluster_.host(id).folder().disk.free();
      cluster_.host(id).machine().slow_disk(1);
      restart_after_error(id);
    } else if (!lost.contains(id)) {
      start(id);
    }
  }
}

/// An error of the disk fails nodes for good. A full disk must need no restart.
void Nemesis::restart_after_error(NodeId id) {
  if (broken_.erase(id) == 0) return;
  cluster_.host(id).crash();
  cluster_.host(id).folder().disk.forget_faults();
  if (!lost.contains(id)) start(id);
}

void Nemesis::heal() {
  cluster_.stage.trace("all faults end");
  cluster_.network.heal();
  cluster_.network.set_all({});
  cluster_.stage.duplication_ppm = 0;
  for (const NodeId id : started_) {
    SimulatedHost& host = cluster_.host(id);
    host.folder().disk.forget_faults();
    host.folder().disk.free();
    host.machine().slow_disk(1);
    if (old_.erase(id) + broken_.erase(id) != 0) host.crash();
    if (!lost.contains(id)) start(id);
  }
}

// The event.

bool Nemesis::strike(bool is_second) {
  if (victim_ == NodeId{}) victim_ = any_started();
  SimulatedHost& host = cluster_.host(victim_);
  switch (event_) {
    case Event::restore:
    case Event::upgrade:
    case Event::disaster:
      return true;
    case Event::new_address:
      if (is_second) relocate(host);
      return true;
    case Event::wiped_founder:
    case Event::lost_disk:
    case Event::lost_log:
      return !is_second || replace_disk(host, true);
    case Event::swapped_disk:
    case Event::older_disk:
      return replace_disk(host, is_second);
    case Event::lost_entries:
      if (is_second) lose_entries(host);
      return true;
    case Event::damage:
      return !is_second || damage(host);
  }
  return true;
}

/// If all hosts restart, the moved one may win elections before any other knows its address.
void Nemesis::relocate(SimulatedHost& host) {
  host.crash();
  cluster_.relocate(host);
  random_.below(2) == 0 ? start(victim_) : restart_all();
}

void Nemesis::restart_all() {
  for (const NodeId id : started_) cluster_.host(id).crash();
  heal();
}

/// A group survives the loss of a disk that has voted only if two other voters have stored its incarnation.
bool Nemesis::may_lose_disk() {
  for (const NodeId id : started_) {
    SimulatedHost& host = cluster_.host(id);
    if (!host.is_up()) return false;
    for (GroupId group{0}; group.value <= kGroups; ++group.value) {
      const libraft::Status status = host.status(group).value_or(libraft::Status());
      const libraft::Peer* const member = libraft::core::find(status.configuration.voters, victim_);
      const auto own = cluster_.host(victim_).status(group);
      if (status.state == libraft::NodeState::starting) return false;
      if (id == victim_ || member == nullptr || !own || own->term == libraft::Term{}) continue;
      if (status.configuration.voters.size() < kFactor) return false;
      if (member->incarnation == libraft::Incarnation{} ||
          status.configuration_at.index > std::min(status.commit, host.durable_index(group)))
        return false;
    }
  }
  return true;
}

bool Nemesis::replace_disk(SimulatedHost& host, bool is_second) {
  const bool rolls_back = event_ == Event::older_disk && is_second;
  // A rollback is recognized only if the other members have seen a later start of the disk.
  if (rolls_back) {
    heal();
    cluster_.run_for(3s);
  }
  if ((is_second || event_ == Event::swapped_disk) && !may_lose_disk()) return false;
  if (rolls_back) {
    for (int i = 0; i < 3; ++i) inject_fault();
    cluster_.run_for(random_.between(0ms, 500ms));
  }
  host.crash();
  cluster_.stage.trace(fmt::format("event {} on host {}", static_cast<int>(event_), victim_.value));
  kit::FaultFileSystem& files = host.folder().disk.files();
  if (image_) {
    files.restore(*image_);
  } else {
    image_ = files.image();
    if (event_ == Event::lost_log) host.folder().lose_shared_log();
    if (event_ != Event::lost_log && event_ != Event::older_disk) files.restore(kit::FaultFileSystem().image());
    if (event_ != Event::wiped_founder && event_ != Event::older_disk) host.setup.cluster_exists = true;
  }
  start(victim_);
  return true;
}

bool Nemesis::damage(SimulatedHost& host) {
  if (host.folder().disk.has_had_fault() || !host.is_up()) return false;  // a superblock may be missing
  for (std::uint64_t count = 1 + random_.below(3); count > 0; --count) {
    const kit::Corruption damage = host.folder().damage(random_);
    cluster_.stage.trace(fmt::format("damage of kind {} on host {}: {} at {}", static_cast<int>(damage.kind),
                                     victim_.value, damage.path, damage.offset));
    // A log fails if the file that it writes is deleted.
    if (damage.kind == kit::Corruption::Kind::removal && damage.path.ends_with(".wal")) broken_.insert(victim_);
  }
  if (random_.below(2) == 0) host.crash();
  return true;
}

/// An entry that is committed behind the end of the log of a host proves that a quorum of the others has that log.
void Nemesis::lose_entries(SimulatedHost& host) {
  host.crash();
  for (int tick = 0; tick < 30; ++tick) {
    SimulatedHost& other = cluster_.host(any_started());
    if (other.router() != nullptr) cluster_.ask(other, {1 + random_.below(kGroups)}, false, [](auto) {});
    cluster_.run_for(50ms);
  }
  cluster_.stage.trace(fmt::format("host {} loses entries", victim_.value));
  if (!host.folder().open()) {
    std::vector<GroupId> groups = host.folder().groups();
    if (host.folder().has_placement()) groups.push_back(libraft::routing::kPlacementGroup);
    for (const GroupId group : groups) {
      LogIndex committed;
      for (const SimulatedHost& each : cluster_.hosts)
        committed = std::max(committed, each.status(group).value_or(libraft::Status()).commit);
      host.folder().lose_entries(group, committed);
    }
  }
  host.folder().crash(kit::Unsynced::kept);
}

}  // namespace placement_test
