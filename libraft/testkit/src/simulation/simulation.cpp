#include <libraft/testkit/simulation.hpp>

#include "simulation/backup_requests.hpp"
#include "simulation/node_access.hpp"
#include "simulation/simulated_disk.hpp"
#include "simulation/simulation_world.hpp"

#include <algorithm>
#include <string>
#include <utility>

namespace libraft::testkit {
namespace {

std::string in_milliseconds(Duration duration) {
  return std::to_string(duration.count() / 1000000) + " ms";
}

}  // namespace

Simulation::Simulation(const SimulationOptions& options, StateMachineFactory state_machine, StorageFactory storage)
    : world_(std::make_unique<World>(options, std::move(state_machine), std::move(storage), DiskStorage{})) {}

Simulation::Simulation(const SimulationOptions& options, StateMachineFactory state_machine, DiskStorage storage)
    : world_(std::make_unique<World>(options, std::move(state_machine), StorageFactory{}, std::move(storage))) {}

Simulation::~Simulation() = default;

struct SimulationAccess {
  static void watch(Simulation& simulation, Watcher& watcher) { simulation.world_->watchers().add(watcher); }
  static void unwatch(Simulation& simulation, Watcher& watcher) { simulation.world_->watchers().remove(watcher); }
  static SimulatedNetwork& network(Simulation& simulation) { return simulation.world_->network(); }
  static Simulation::World& world(const Simulation& simulation) { return *simulation.world_; }
  static void add_group(Simulation& first, Simulation& guest, GroupId group) {
    guest.world_ = std::make_unique<Simulation::World>(*guest.world_, *first.world_, group);
  }
};

void make_hosts(Simulation& first, const HostOptions& options) {
  SimulationAccess::world(first).make_hosts(options);
}

void add_group(Simulation& first, Simulation& guest, GroupId group) {
  SimulationAccess::add_group(first, guest, group);
}

void forget_replica(Simulation& guest, NodeId host) {
  auto& world = SimulationAccess::world(guest);
  world.forget_replica(world.member(host));
}

SimulatedLog& log_of(Simulation& first, NodeId host) {
  return *SimulationAccess::world(first).member(host).log;
}

const SimulatedBudget& budget_of(Simulation& first, NodeId host) {
  return *SimulationAccess::world(first).member(host).budget;
}

const SimulatedLog* find_log(const Simulation& simulation, NodeId host) {
  return SimulationAccess::world(simulation).find_log(host);
}

bool corrupt_file(Simulation& simulation, NodeId id, const Corruption& corruption) {
  auto& world = SimulationAccess::world(simulation);
  return world.corrupt(world.member(id), corruption);
}

SimulatedDisk& disk_of(Simulation& simulation, NodeId id) {
  return *SimulationAccess::world(simulation).member(id).disk;
}

SimulatedDisk& state_disk_of(Simulation& simulation, NodeId id) {
  static_cast<void>(simulation.state_machine_disk(id));  // creates it
  return *SimulationAccess::world(simulation).member(id).state_disk;
}

void fill_quota(Simulation& simulation, NodeId id, std::uint64_t bytes_left) {
  auto& world = SimulationAccess::world(simulation);
  if (!world.member(id).disk) return;
  world.member(id).disk->fill_quota(bytes_left);
  world.note("disk.quota", id, std::to_string(bytes_left) + " bytes left");
}

void request_backup(Simulation& simulation, NodeId at, const BackupOptions& options,
                    std::function<void(OpenBackup)> done) {
  auto& member = SimulationAccess::world(simulation).member(at);
  auto keep = [&member, done = std::move(done)](std::error_code error, libraft::Backup backup) {
    done(error ? nullptr : member.backups.emplace_back(std::make_shared<libraft::Backup>(std::move(backup))));
  };
  member.node->backup(options, detail::make_completion<std::error_code, libraft::Backup>(std::move(keep)));
}

node::Node& node_of(Simulation& simulation, NodeId id) {
  return *SimulationAccess::world(simulation).member(id).node;
}

void set_provenance(Simulation& simulation, const node::Provenance& provenance) {
  SimulationAccess::world(simulation).provenance = provenance;
}

void set_limits(Simulation& simulation, std::function<base::Limits(NodeId)> limits_of) {
  SimulationAccess::world(simulation).limits_of = std::move(limits_of);
}

NodeOptions next_options_of(Simulation& simulation, NodeId id) {
  auto& world = SimulationAccess::world(simulation);
  return world.options_of(world.member(id));
}

std::unique_ptr<Storage> offline_storage_of(Simulation& simulation, NodeId id) {
  auto& world = SimulationAccess::world(simulation);
  return world.offline_storage_of(world.member(id));
}

std::uint32_t storage_version_of(Simulation& simulation) {
  return SimulationAccess::world(simulation).storage_version();
}

void set_wall_offset(Simulation& simulation, NodeId id, Duration offset) {
  SimulationAccess::world(simulation).member(id).runtime->set_wall_offset(offset);
}

WallTime wall_time_of(Simulation& simulation, NodeId id) {
  return SimulationAccess::world(simulation).member(id).runtime->wall_time();
}

void suspend_clock(Simulation& simulation, NodeId id) {
  SimulationAccess::world(simulation).member(id).runtime->suspend();
}

SimulatedNetwork& network_of(Simulation& simulation) {
  return SimulationAccess::network(simulation);
}

void watch(Simulation& simulation, Watcher& watcher) {
  SimulationAccess::watch(simulation, watcher);
}

void unwatch(Simulation& simulation, Watcher& watcher) {
  SimulationAccess::unwatch(simulation, watcher);
}

// Nodes.

void Simulation::start(NodeId id) {
  world_->start(world_->member(id));
}
void Simulation::start_all() {
  for (auto& member : world_->members()) world_->start(member);
}
void Simulation::crash(NodeId id, Unsynced unsynced) {
  world_->crash(world_->member(id), unsynced);
}
void Simulation::stop(NodeId id) {
  world_->stop(world_->member(id));
}
void Simulation::begin_stop(NodeId id) {
  world_->begin_stop(world_->member(id));
}
bool Simulation::is_up(NodeId id) const {
  return World::is_up(world_->member(id));
}
void Simulation::install(NodeId id, const Release& release) {
  world_->member(id).release = release;
}

// The network.

void Simulation::set_network(const LinkFaults& faults) {
  world_->network().set_all(faults);
  world_->note("network.all_links", {});
}

void Simulation::set_network(std::uint32_t loss_ppm, std::uint32_t duplication_ppm) {
  SimulatedNetwork& network = world_->network();
  for (const auto& from : world_->members()) {
    for (const auto& to : world_->members()) {
      LinkFaults faults = network.faults(from.id, to.id);
      faults.loss_ppm = loss_ppm;
      faults.duplication_ppm = duplication_ppm;
      network.set_link(from.id, to.id, faults);
    }
  }
}

void Simulation::set_link(NodeId from, NodeId to, const LinkFaults& faults) {
  world_->network().set_link(from, to, faults);
}
void Simulation::lose_large(NodeId from, NodeId to, bool is_losing) {
  world_->network().lose_large(from, to, is_losing);
}

void Simulation::cut(NodeId from, NodeId to, bool is_cut) {
  world_->network().cut(from, to, is_cut);
}

void Simulation::partition(const std::vector<NodeId>& side) {
  const auto is_inside = [&](NodeId id) { return std::find(side.begin(), side.end(), id) != side.end(); };
  for (const auto& from : world_->members()) {
    for (const auto& to : world_->members()) {
      if (is_inside(from.id) != is_inside(to.id)) cut(from.id, to.id, true);
    }
  }
}

void Simulation::cut_to_ring() {
  const std::uint64_t count = world_->members().size();
  for (std::uint64_t from = 1; from <= count; ++from) {
    for (std::uint64_t to = 1; to <= count; ++to) {
      const std::uint64_t distance = (to + count - from) % count;
      if (distance > 1 && distance < count - 1) cut({from}, {to}, true);
    }
  }
}

void Simulation::flap(NodeId from, NodeId to, Duration up, Duration down) {
  world_->network().flap(from, to, up, down);
}
void Simulation::clog(NodeId from, NodeId to) {
  world_->network().clog(from, to);
}
void Simulation::release(NodeId from, NodeId to) {
  world_->network().release(from, to);
}
void Simulation::heal() {
  world_->network().heal();
}

// Machines and their clocks.

void Simulation::pause(NodeId id, Duration duration) {
  world_->member(id).runtime->pause_until(now() + duration);
  world_->note("process.pause", id, in_milliseconds(duration));
}
void Simulation::slow_down(NodeId id, std::uint32_t factor) {
  world_->member(id).runtime->slow_down(factor);
  world_->note(factor > 1 ? "process.slow" : "process.usual_speed", id, std::to_string(factor) + " times");
}
void Simulation::set_clock_drift(NodeId id, std::int32_t ppm) {
  world_->member(id).runtime->set_drift(ppm);
  world_->note(ppm != 0 ? "clock.drift" : "clock.usual_rate", id, std::to_string(ppm) + " ppm");
}
void Simulation::jump_clock(NodeId id, Duration by) {
  world_->member(id).runtime->jump(by);
  world_->note("clock.jump", id, in_milliseconds(by));
}
void Simulation::set_timer_delay(NodeId id, Duration max) {
  world_->member(id).runtime->set_timer_delay(max);
  world_->note(max > Duration::zero() ? "clock.late_timers" : "clock.timely", id, in_milliseconds(max));
}

// Disks.

void Simulation::crash_at_file_call(NodeId id, std::uint64_t calls) {
  auto& member = world_->member(id);
  if (!member.disk) return;
  member.disk->power_off_at(calls);
  world_->note("disk.crash_at_call", id, std::to_string(calls));
}
void Simulation::crash_after_file_call(NodeId id, FileCall kind, std::uint64_t calls) {
  auto& member = world_->member(id);
  if (!member.disk) return;
  member.disk->power_off_after(kind, calls);
  world_->note("disk.crash_after_call", id, std::to_string(calls));
}
void Simulation::fail_file_call(NodeId id, FileCall kind, std::error_code error, std::uint64_t skip) {
  auto& member = world_->member(id);
  if (!member.disk) return;
  member.disk->fail_next(kind, error, skip);
  const bool is_sync = kind == FileCall::sync || kind == FileCall::sync_directory;
  const bool is_write = kind == FileCall::write_at || kind == FileCall::truncate;
  world_->note(is_sync ? "disk.sync_error" : is_write ? "disk.write_error" : "disk.error", id, error.message());
}
void Simulation::forget_disk_faults(NodeId id) {
  auto& member = world_->member(id);
  if (member.disk) member.disk->forget_faults();
  if (member.state_disk) member.state_disk->forget_faults();
  if (member.log) member.log->power_off_in_large_turn(0);
}
void Simulation::fill_disk(NodeId id, std::uint64_t bytes_left) {
  auto& member = world_->member(id);
  if (!member.disk) return;
  member.disk->fill(bytes_left);
  world_->note("disk.full", id, std::to_string(bytes_left) + " bytes left");
}
void Simulation::free_disk(NodeId id) {
  auto& member = world_->member(id);
  if (member.disk && member.disk->free()) world_->note("disk.room", id);
}
void Simulation::hang_state_machine(NodeId id, Duration duration) {
  world_->member(id).runtime->hang_until(now() + duration);
  world_->note("process.hung_state_machine", id, in_milliseconds(duration));
}
void Simulation::stall_disk(NodeId id, Duration duration) {
  world_->member(id).runtime->stall_until(now() + duration);
  world_->note("disk.stall", id, in_milliseconds(duration));
}
void Simulation::slow_disk(NodeId id, std::uint32_t factor) {
  world_->member(id).runtime->slow_disk(factor);
  world_->note(factor > 1 ? "disk.slow" : "disk.usual_speed", id, std::to_string(factor) + " times");
}
bool Simulation::damage(NodeId id, DiskPart part) {
  return world_->damage(world_->member(id), part);
}
bool Simulation::lose_entries(NodeId id) {
  return world_->lose_entries(world_->member(id));
}
bool Simulation::replace_disk(NodeId id) {
  return world_->replace_disk(world_->member(id));
}
bool Simulation::swap_disk(NodeId id) {
  return world_->swap_disk(world_->member(id));
}
bool Simulation::restore_disk(NodeId id, const DiskImage& copy) {
  return world_->restore_disk(world_->member(id), copy);
}
bool Simulation::overwrite_file(NodeId id, const std::string& path, std::uint64_t offset, std::string_view bytes) {
  return corrupt_file(*this, id, {Corruption::Kind::overwrite, path, offset, std::string(bytes)});
}
bool Simulation::remove_file(NodeId id, const std::string& path) {
  return corrupt_file(*this, id, {Corruption::Kind::removal, path});
}
bool Simulation::delete_folder(NodeId id) {
  return world_->delete_folder(world_->member(id));
}
std::vector<DiskRange> Simulation::interrupted_sectors(NodeId id) const {
  const auto& member = world_->member(id);
  return member.disk ? member.disk->interrupted_sectors() : std::vector<DiskRange>{};
}
void Simulation::mend(NodeId id) {
  auto& member = world_->member(id);
  if (!member.disk || !member.disk->is_damaged()) return;
  member.disk->mend();
  if (!member.disk->is_damaged()) world_->note("disk.mend", id);
}
bool Simulation::is_damaged(NodeId id) const {
  const auto& member = world_->member(id);
  return member.disk && member.disk->is_damaged();
}
const FaultFileSystem* Simulation::disk(NodeId id) const {
  const auto& member = world_->member(id);
  return member.disk ? &member.disk->files() : nullptr;
}
FaultFileSystem& Simulation::state_machine_disk(NodeId id) {
  return world_->state_machine_disk(world_->member(id));
}

// Requests.

void Simulation::submit(NodeId at, Bytes command, SubmitOptions options,
                        std::function<void(std::error_code, Applied)> done) {
  if (!is_up(at)) return;
  world_->member(at).node->submit(std::move(command), std::move(options),
                                  detail::make_completion<std::error_code, Applied>(std::move(done)));
}
void Simulation::forget_expired_clients(NodeId at, Duration timeout,
                                        std::function<void(std::error_code, Applied)> done) {
  if (!is_up(at)) return;
  world_->member(at).node->forget_expired_clients(timeout,
                                                  detail::make_completion<std::error_code, Applied>(std::move(done)));
}
void Simulation::propose(NodeId at, Bytes command, ProposeOptions options,
                         std::function<void(std::error_code, Applied)> done) {
  if (!is_up(at)) return;
  world_->member(at).node->propose(std::move(command), std::move(options),
                                   detail::make_completion<std::error_code, Applied>(std::move(done)));
}
void Simulation::query(NodeId at, std::string request, ReadOptions options,
                       std::function<void(std::error_code, Applied)> done) {
  if (!is_up(at)) return;
  world_->member(at).node->query(std::move(request), std::move(options),
                                 detail::make_completion<std::error_code, Applied>(std::move(done)));
}
void Simulation::read_index(NodeId at, ReadOptions options, std::function<void(std::error_code, LogIndex)> done) {
  if (!is_up(at)) return;
  world_->member(at).node->read_index(options, detail::make_completion<std::error_code, LogIndex>(std::move(done)));
}
void Simulation::wait_applied(NodeId at, LogIndex index, Duration timeout,
                              std::function<void(std::error_code, LogIndex)> done) {
  if (!is_up(at)) return;
  world_->member(at).node->wait_applied(index, timeout,
                                        detail::make_completion<std::error_code, LogIndex>(std::move(done)));
}
void Simulation::wait_leader(NodeId at, Duration timeout, std::function<void(std::error_code, NodeId)> done) {
  if (!is_up(at)) return;
  world_->member(at).node->wait_leader(timeout, detail::make_completion<std::error_code, NodeId>(std::move(done)));
}
void Simulation::transfer_leadership(NodeId at, std::optional<NodeId> target, Duration timeout,
                                     std::function<void(std::error_code)> done) {
  if (!is_up(at)) return;
  world_->member(at).node->transfer_leadership(target, timeout,
                                               detail::make_completion<std::error_code>(std::move(done)));
}
void Simulation::change_membership(NodeId at, Membership goal, ChangeOptions options,
                                   std::function<void(std::error_code)> done) {
  if (!is_up(at)) return;
  world_->member(at).node->change_membership(std::move(goal), options,
                                             detail::make_completion<std::error_code>(std::move(done)));
}
void Simulation::cancel_membership_change(NodeId at, ChangeOptions options, std::function<void(std::error_code)> done) {
  if (!is_up(at)) return;
  world_->member(at).node->cancel_membership_change(options, detail::make_completion<std::error_code>(std::move(done)));
}
void Simulation::take_snapshot(NodeId at, Duration timeout, std::function<void(std::error_code, LogId)> done) {
  if (!is_up(at)) return;
  world_->member(at).node->snapshot(timeout, detail::make_completion<std::error_code, LogId>(std::move(done)));
}

// Time.

void Simulation::run_for(Duration duration) {
  world_->run_until({}, duration);
}
bool Simulation::run_until(const std::function<bool()>& condition, Duration limit) {
  return world_->run_until(condition, limit);
}
void Simulation::at(TimePoint time, std::function<void()> action) {
  world_->agenda().at(time, std::move(action));
}
TimePoint Simulation::now() const {
  return world_->heap().now();
}

Status Simulation::status(NodeId id) const {
  const auto& member = world_->member(id);
  return member.node ? member.node->status() : Status{};
}
Metrics Simulation::metrics(NodeId id) const {
  const auto& member = world_->member(id);
  return member.node ? member.node->metrics() : Metrics{};
}

NodeId Simulation::leader() const {
  NodeId best;
  Term term;
  for (const auto& member : world_->members()) {
    if (!World::is_up(member) || member.has_failed) continue;
    const Core* const core = member.node->core();
    if (core == nullptr) continue;
    const CoreStatus status = core->status();
    if (status.role == Role::leader && status.term > term) {
      best = member.id;
      term = status.term;
    }
  }
  return best;
}

std::uint64_t Simulation::trace_hash() const {
  return world_->heap().hash();
}
std::uint64_t Simulation::events() const {
  return world_->heap().count();
}

}  // namespace libraft::testkit
