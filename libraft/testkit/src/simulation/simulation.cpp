#include <libraft/testkit/simulation.hpp>

#include "simulation/corruption.hpp"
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

template <class... Results>
auto completion_of(std::function<void(Results...)>& done) {
  return detail::make_completion<Results...>(std::move(done));
}

}  // namespace

Simulation::Simulation(const SimulationOptions& options, StateMachineFactory state_machine, StorageFactory storage)
    : world_(std::make_unique<World>(options, std::move(state_machine), std::move(storage), DiskStorage{})) {}

Simulation::Simulation(const SimulationOptions& options, StateMachineFactory state_machine, DiskStorage storage)
    : world_(std::make_unique<World>(options, std::move(state_machine), StorageFactory{}, std::move(storage))) {}

Simulation::~Simulation() = default;

struct SimulationAccess {
  static Simulation::World& world(Simulation& simulation) { return *simulation.world_; }
};

namespace {

auto& world_of(Simulation& simulation) {
  return SimulationAccess::world(simulation);
}

}  // namespace

bool corrupt_file(Simulation& simulation, NodeId id, const Corruption& corruption) {
  auto& world = world_of(simulation);
  SimulatedDisk* const disk = world.member(id).disk.get();
  if (disk == nullptr) return false;
  if (corruption.is_harmless) {
    world.note("disk.torn_write", id, corruption.path + " is garbled at byte " + std::to_string(corruption.offset));
    world.watchers().on_garbled(id);
    return corruption.apply_to(disk->files());
  }
  if (!corruption.apply_to(disk->files())) return false;
  world.note(corruption.effect(), id, corruption.place());
  world.watchers().on_damaged(id);
  return true;
}

SimulatedDisk& disk_of(Simulation& simulation, NodeId id) {
  return *world_of(simulation).member(id).disk;
}

SimulatedDisk& state_disk_of(Simulation& simulation, NodeId id) {
  return world_of(simulation).state_disk_of(world_of(simulation).member(id));
}

void fill_quota(Simulation& simulation, NodeId id, std::uint64_t bytes_left) {
  auto& world = world_of(simulation);
  if (!world.member(id).disk) return;
  world.member(id).disk->fill_quota(bytes_left);
  world.note("disk.quota", id, std::to_string(bytes_left) + " bytes left");
}

void request_backup(Simulation& simulation, NodeId at, const BackupOptions& options,
                    std::function<void(OpenBackup)> done) {
  auto& member = world_of(simulation).member(at);
  auto keep = [&member, done = std::move(done)](std::error_code error, libraft::Backup backup) {
    done(error ? nullptr : member.backups.emplace_back(std::make_shared<libraft::Backup>(std::move(backup))));
  };
  member.node->backup(options, detail::make_completion<std::error_code, libraft::Backup>(std::move(keep)));
}

node::Node& node_of(Simulation& simulation, NodeId id) {
  return *world_of(simulation).member(id).node;
}

void set_provenance(Simulation& simulation, const node::Provenance& provenance) {
  world_of(simulation).provenance = provenance;
}

void set_limits(Simulation& simulation, std::function<base::Limits(NodeId)> limits_of) {
  world_of(simulation).limits_of = std::move(limits_of);
}

NodeOptions next_options_of(Simulation& simulation, NodeId id) {
  return world_of(simulation).options_of(world_of(simulation).member(id));
}

std::unique_ptr<Storage> offline_storage_of(Simulation& simulation, NodeId id) {
  return world_of(simulation).storage_of(world_of(simulation).member(id));
}

std::uint32_t storage_version_of(Simulation& simulation) {
  return world_of(simulation).storage_version();
}

void set_wall_offset(Simulation& simulation, NodeId id, Duration offset) {
  world_of(simulation).member(id).runtime->set_wall_offset(offset);
}

WallTime wall_time_of(Simulation& simulation, NodeId id) {
  return world_of(simulation).member(id).runtime->wall_time();
}

void suspend_clock(Simulation& simulation, NodeId id) {
  world_of(simulation).member(id).runtime->suspend();
}

SimulatedNetwork& network_of(Simulation& simulation) {
  return world_of(simulation).network();
}

void watch(Simulation& simulation, Watcher& watcher) {
  world_of(simulation).watchers().add(watcher);
}

void unwatch(Simulation& simulation, Watcher& watcher) {
  world_of(simulation).watchers().remove(watcher);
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
  if (disk(id) == nullptr) return;
  disk_of(*this, id).power_off_at(calls);
  world_->note("disk.crash_at_call", id, std::to_string(calls));
}
void Simulation::crash_after_file_call(NodeId id, FileCall kind, std::uint64_t calls) {
  if (disk(id) == nullptr) return;
  disk_of(*this, id).power_off_after(kind, calls);
  world_->note("disk.crash_after_call", id, std::to_string(calls));
}
void Simulation::fail_file_call(NodeId id, FileCall kind, std::error_code error, std::uint64_t skip) {
  if (disk(id) == nullptr) return;
  disk_of(*this, id).fail_next(kind, error, skip);
  const bool is_sync = kind == FileCall::sync || kind == FileCall::sync_directory;
  const bool is_write = kind == FileCall::write_at || kind == FileCall::truncate;
  world_->note(is_sync ? "disk.sync_error" : is_write ? "disk.write_error" : "disk.error", id, error.message());
}
void Simulation::forget_disk_faults(NodeId id) {
  auto& member = world_->member(id);
  if (member.disk) member.disk->forget_faults();
  if (member.state_disk) member.state_disk->forget_faults();
}
void Simulation::fill_disk(NodeId id, std::uint64_t bytes_left) {
  if (disk(id) == nullptr) return;
  disk_of(*this, id).fill(bytes_left);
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
  SimulatedDisk* const own = world_->member(id).disk.get();
  if (own == nullptr || !world_->disk_storage().find || own->is_damaged()) return false;
  const auto damaged = static_cast<std::size_t>(
      std::ranges::count_if(world_->members(), [](const World::Member& m) { return m.disk->is_damaged(); }));
  const Configuration& members = world_->configuration();
  const std::size_t outgoing = members.outgoing_voters.size();
  const std::size_t voters = outgoing == 0 ? members.voters.size() : std::min(members.voters.size(), outgoing);
  if (damaged + 1 > (voters - 1) / 2) return false;
  const auto range = world_->disk_storage().find(own->files(), id, part);
  const std::string where = range ? own->damage(*range) : "";
  if (where.empty()) return false;
  static constexpr std::string_view kNames[] = {"disk.flip_hard_state", "disk.flip_log_middle", "disk.flip_log_tail",
                                                "disk.flip_snapshot"};
  world_->note(kNames[static_cast<std::size_t>(part)], id, where);
  world_->watchers().on_damaged(id);
  return true;
}
bool Simulation::lose_entries(NodeId id) {
  auto& member = world_->member(id);
  if (member.node || is_damaged(id)) return false;
  const std::unique_ptr<Storage> storage = world_->storage_of(member);
  const auto state = storage->open();
  if (!state || !*state) return false;
  const LogId covered = (*state)->snapshot ? (*state)->snapshot->last : LogId{};
  const LogIndex first = next(std::max((*state)->start.index, covered.index));
  const LogId last = (*state)->last;
  if (last.index < first || !world_->is_on_quorum_without(member, last)) return false;
  WriteBatch batch;
  batch.truncate_from = first;
  if (storage->write(batch)) return false;
  world_->note("disk.lost_entries", id, std::to_string(first.value) + " to " + std::to_string(last.index.value));
  world_->watchers().on_entries_lost(id, first);
  return true;
}
bool Simulation::replace_disk(NodeId id) {
  auto& member = world_->member(id);
  if (member.node || !member.disk) return false;
  member.disk = world_->new_disk(member);
  world_->note("disk.replaced", id);
  world_->forget_data(member);
  return true;
}
bool Simulation::swap_disk(NodeId id) {
  auto& member = world_->member(id);
  if (member.node || !member.disk) return false;
  if (!member.spare_disk) member.spare_disk = world_->new_disk(member);
  member.disk->free();  // free_disk() would not reach it any more
  member.spare_disk->files().set_block_bytes(member.disk->files().block_bytes("/"));
  member.disk.swap(member.spare_disk);
  if (member.state_disk) {
    FaultFileSystem& files = member.state_disk->files();
    const std::optional<DiskImage> spare = std::exchange(member.spare_state, files.image());
    files.restore(spare ? *spare : FaultFileSystem().image());
  }
  world_->note("disk.swapped", id);
  world_->watchers().on_disk_swapped(id);
  return true;
}
bool Simulation::restore_disk(NodeId id, const DiskImage& copy) {
  auto& member = world_->member(id);
  if (member.node || !member.disk) return false;
  member.disk->files().restore(copy);
  member.disk->forget_flip();
  world_->note("disk.restored", id);
  world_->watchers().on_disk_restored(id);
  return true;
}
bool Simulation::overwrite_file(NodeId id, const std::string& path, std::uint64_t offset, std::string_view bytes) {
  return corrupt_file(*this, id, {Corruption::Kind::overwrite, path, offset, std::string(bytes)});
}
bool Simulation::remove_file(NodeId id, const std::string& path) {
  return corrupt_file(*this, id, {Corruption::Kind::removal, path});
}
bool Simulation::delete_folder(NodeId id) {
  auto& member = world_->member(id);
  if (!member.disk || !is_up(id)) return false;
  member.disk->files().erase_all();
  member.disk->forget_flip();
  member.is_folder_deleted = true;
  world_->note("disk.folder_deleted", id);
  world_->watchers().on_folder_deleted(id);
  return true;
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
  return state_disk_of(*this, id).files();
}

// Requests.

void Simulation::submit(NodeId at, Bytes command, SubmitOptions options,
                        std::function<void(std::error_code, Applied)> done) {
  if (is_up(at)) node_of(*this, at).submit(std::move(command), std::move(options), completion_of(done));
}
void Simulation::forget_expired_clients(NodeId at, Duration timeout,
                                        std::function<void(std::error_code, Applied)> done) {
  if (is_up(at)) node_of(*this, at).forget_expired_clients(timeout, completion_of(done));
}
void Simulation::propose(NodeId at, Bytes command, ProposeOptions options,
                         std::function<void(std::error_code, Applied)> done) {
  if (is_up(at)) node_of(*this, at).propose(std::move(command), std::move(options), completion_of(done));
}
void Simulation::query(NodeId at, std::string request, ReadOptions options,
                       std::function<void(std::error_code, Applied)> done) {
  if (is_up(at)) node_of(*this, at).query(std::move(request), std::move(options), completion_of(done));
}
void Simulation::read_index(NodeId at, ReadOptions options, std::function<void(std::error_code, LogIndex)> done) {
  if (is_up(at)) node_of(*this, at).read_index(options, completion_of(done));
}
void Simulation::wait_applied(NodeId at, LogIndex index, Duration timeout,
                              std::function<void(std::error_code, LogIndex)> done) {
  if (is_up(at)) node_of(*this, at).wait_applied(index, timeout, completion_of(done));
}
void Simulation::wait_leader(NodeId at, Duration timeout, std::function<void(std::error_code, NodeId)> done) {
  if (is_up(at)) node_of(*this, at).wait_leader(timeout, completion_of(done));
}
void Simulation::transfer_leadership(NodeId at, std::optional<NodeId> target, Duration timeout,
                                     std::function<void(std::error_code)> done) {
  if (is_up(at)) node_of(*this, at).transfer_leadership(target, timeout, completion_of(done));
}
void Simulation::change_membership(NodeId at, Membership goal, ChangeOptions options,
                                   std::function<void(std::error_code)> done) {
  if (is_up(at)) node_of(*this, at).change_membership(std::move(goal), options, completion_of(done));
}
void Simulation::cancel_membership_change(NodeId at, ChangeOptions options, std::function<void(std::error_code)> done) {
  if (is_up(at)) node_of(*this, at).cancel_membership_change(options, completion_of(done));
}
void Simulation::take_snapshot(NodeId at, Duration timeout, std::function<void(std::error_code, LogId)> done) {
  if (is_up(at)) node_of(*this, at).snapshot(timeout, completion_of(done));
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
