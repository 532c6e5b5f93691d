#include "simulation/simulation_world.hpp"

#include <algorithm>
#include <chrono>
#include <utility>
#include "simulation/async_writes.hpp"

namespace libraft::testkit {

// The agenda.

void SimulatedAgenda::at(TimePoint time, std::function<void()> action) {
  std::size_t place = actions_.size();
  if (free_.empty()) {
    actions_.push_back(std::move(action));
  } else {
    place = free_.back();
    free_.pop_back();
    actions_[place] = std::move(action);
  }
  heap_.at(time, *this, place);
}

void SimulatedAgenda::on_event(std::uint64_t what) {
  const std::function<void()> action = std::exchange(actions_[what], nullptr);
  free_.push_back(what);
  action();
}

// Members.

/// Reports the state changes of a node to the world.
class Simulation::World::Listener final : public Observer {
 public:
  Listener(World& world, NodeId node) : world_(world), node_(node) {}
  void on_event(const NodeEvent& event) noexcept override {
    if (const auto* changed = std::get_if<StateChanged>(&event)) world_.on_state(node_, changed->state);
  }

 private:
  World& world_;
  NodeId node_;
};

Simulation::World::World(const SimulationOptions& options, StateMachineFactory state_machine, StorageFactory storage,
                         DiskStorage disk_storage)
    : options_(options),
      state_machine_(std::move(state_machine)),
      storage_(std::move(storage)),
      disk_storage_(std::move(disk_storage)),
      first_(*this),
      heap_(own_heap_),
      own_network_(std::in_place, heap_, watchers_, options.seed, options.nodes, LinkFaults{}),
      network_(*own_network_),
      agenda_(heap_) {
  LinkFaults links;
  links.loss_ppm = options.loss_ppm;
  links.duplication_ppm = options.duplication_ppm;
  links.delay_min = options.message_delay_min;
  links.delay_max = options.message_delay_max;
  network_.set_all(links);
  add_members();
}

void Simulation::World::add_members() {
  SimulatedRuntime::Host& host = *this;
  for (std::uint64_t value = 1; value <= options_.nodes; ++value) {
    const NodeId id{value};
    Member member;
    member.id = id;
    if (is_guest()) {
      const Member& machine = first_.member(id);
      member.runtime =
          std::make_unique<SimulatedRuntime>(*machine.runtime, host, options_.seed, options_.work_delay_max);
      member.disk = machine.disk;
    } else {
      member.runtime = std::make_unique<SimulatedRuntime>(heap_, host, id, options_.seed, options_.work_delay_max);
      if (disk_storage_.make) member.disk = std::make_unique<SimulatedDisk>(options_.seed, id);
    }
    member.steps = std::make_unique<Steps>(watchers_, id);
    members_.push_back(std::move(member));
    const bool is_first = options_.first_voters == 0 || value <= options_.first_voters;
    if (is_first) genesis_.voters.push_back({id, "node-" + std::to_string(value)});
  }
}

Simulation::World::~World() {
  watchers_.clear();  // they may be destroyed already
  for (Member& member : members_) {
    if (member.node) is_guest() ? end_guest(member, Unsynced::lost) : bury(member, Unsynced::lost);
  }
  std::erase(first_.guests_, this);
}

void Simulation::World::start(Member& member) {
  if (member.node && member.has_failed && !member.runtime->is_inside()) bury(member, Unsynced::kept);
  if (member.node || (is_guest() && !is_up(first_.member(member.id)))) return;
  ++member.lives;
  member.has_failed = false;
  member.runtime->begin_life();
  if (member.disk) member.disk->begin_life();
  if (member.log) member.log->open();
  watchers_.on_started(member.id, member.lives);
  const std::uint64_t seed = options_.seed * 1000003 + member.id.value * 1009 + member.lives;
  if (member.budget) member.budget->forget_nodes();
  node::Setup setup{.randomness = {seed, {seed}}, .limits = limits_of(member.id), .provenance = provenance};
  if (const auto& budget = first_.member(member.id).budget)
    setup.sharing = node::sharing_of(budget->shared(), budget->space());
  if (!watchers_.empty()) setup.listener = member.steps.get();
  setup.on_leadership = [this, id = member.id](Term term) { watchers_.on_settled_leadership(id, term); };
  setup.release = member.release.cluster_version;
  member.node =
      std::make_unique<node::Node>(options_of(member), components_of(member), *member.runtime, std::move(setup));
  network_.set_release(member.node->options().group, member.id, member.release.cluster_version);
  member.node->start(detail::make_completion<std::error_code>([](std::error_code) {}));
}

NodeOptions Simulation::World::options_of(const Member& member) const {
  NodeOptions options;
  options.cluster = {1};
  options.id = member.id;
  if (is_on_hosts()) options.group = group_;
  const auto is_self = [&](const Peer& peer) { return peer.id == member.id; };
  if (std::any_of(genesis_.voters.begin(), genesis_.voters.end(), is_self)) options.bootstrap = genesis_;
  options.core = options_.core;
  options.state_machine_version = member.release.state_machine_version;
  options.hold_versions = member.release.hold_versions;
  if (options_.adjust) options_.adjust(member.id, options);
  return options;
}

Components Simulation::World::components_of(Member& member) {
  Components components;
  components.transport = is_on_hosts() ? first_.endpoints_->transport(member.id, group_)
                                       : std::make_unique<SimulatedCard>(network_, member.id);
  components.storage = storage_of(member);
  storage_version_ = std::min(storage_version_, components.storage->newest_cluster_version());
  components.state_machine = state_machine_(member.id);
  components.observer = std::make_shared<Listener>(*this, member.id);
  if (is_on_hosts()) {
    components.storage = watched_with_begun_writes(std::move(components.storage), member.id, watchers_);
  } else if (!watchers_.empty() || member.disk) {
    components.storage = watched(std::move(components.storage), member.id, watchers_, member.disk.get());
  }
  if (options_.begins_writes) components.storage = with_async_writes(std::move(components.storage), *member.runtime);
  if (!watchers_.empty()) {
    components.state_machine =
        watched(std::move(components.state_machine), member.id, watchers_, member.state_disk.get());
  }
  return components;
}

std::unique_ptr<Storage> Simulation::World::storage_of(Member& member) const {
  return is_on_hosts() ? first_.member(member.id).log->log().storage(group_) : offline_storage_of(member);
}

std::unique_ptr<Storage> Simulation::World::offline_storage_of(Member& member) const {
  return member.disk ? disk_storage_.make(member.disk->files(), member.id) : storage_(member.id);
}

void Simulation::World::crash(Member& member, Unsynced unsynced) {
  if (!is_up(member)) return;
  if (member.runtime->is_inside()) {
    member.doom = unsynced;
  } else {
    bury(member, unsynced);
  }
}

void Simulation::World::bury(Member& member, Unsynced unsynced) {
  if (is_guest()) return first_.bury(first_.member(member.id), unsynced);
  member.doom.reset();
  member.runtime->end_life();  // first, so that none of its jobs run
  if (!is_on_hosts()) {
    network_.detach(member.id);
    network_.close_connections(member.id);
  }
  if (member.disk) member.disk->files().power_off();  // the destructors below must not change files
  if (member.state_disk) member.state_disk->files().power_off();
  for (World* const guest : guests_) guest->end_guest(guest->member(member.id), unsynced);
  member.node.reset();
  member.backups.clear();
  if (member.budget) member.runtime->end_life();  // again, because the node may have been granted a place meanwhile
  if (member.log) member.log->close();
  SimulatedDisk::Loss loss;
  if (member.disk) loss = member.disk->crash(unsynced);
  note("process.crash", member.id,
       std::to_string(loss.lost) + " of " + std::to_string(loss.pending) + " unsynced changes are lost");
  if (loss.write) note("disk.lost_write", member.id);
  if (loss.torn) note("disk.torn_write", member.id);
  if (loss.name) note("disk.lost_name", member.id);
  if (member.state_disk && member.state_disk->crash(unsynced).lost != 0) note("disk.lost_state_write", member.id);
  watchers_.on_crashed(member.id);
  notice_deleted_folder(member);
}

void Simulation::World::notice_deleted_folder(Member& member) {
  if (!std::exchange(member.is_folder_deleted, false)) return;
  // Only now, because a state machine need not survive the loss of its files while it runs.
  for (World* const group : groups()) group->forget_replica(group->member(member.id));
  if (member.log) member.log->forget_damage();
}

void Simulation::World::stop(Member& member) {
  if (!is_up(member)) return;
  const std::uint64_t life = member.lives;
  bool is_stopped = false;
  member.node->stop({}, detail::make_completion<std::error_code>([&](std::error_code) { is_stopped = true; }));
  const auto is_over = [&] { return is_stopped || !is_up(member) || member.lives != life; };
  if (!run_until(is_over, std::chrono::minutes(1)) || !is_stopped) {
    // The node takes too long to stop, so kill it, as a supervisor would do.
    if (is_up(member) && member.lives == life) bury(member, Unsynced::kept);
    return;
  }
  leave(member);
}

// The completion runs inside of the node, so the node is removed by a later event.
void Simulation::World::begin_stop(Member& member) {
  if (!is_up(member)) return;
  note("process.stop", member.id);
  for (World* const guest : guests_) guest->begin_stop(guest->member(member.id));
  const auto on_stopped = [this, &member, life = member.lives](std::error_code error) {
    agenda_.at(heap_.now(), [this, &member, life, error] {
      if (!member.node || member.lives != life) return;
      // The log of a host goes on, and may still have a write of a node whose stop has timed out.
      error&& is_guest() ? begin_stop(member) : leave(member);
    });
  };
  member.node->stop({}, detail::make_completion<std::error_code>(on_stopped));
}

// Requests that arrived last are completed too.
void Simulation::World::leave(Member& member) {
  member.runtime->finish_posts();
  if (!member.node) return;
  member.runtime->end_life();
  if (!is_on_hosts()) network_.detach(member.id);
  for (World* const guest : guests_) guest->end_guest(guest->member(member.id), Unsynced::kept);
  member.node.reset();
  member.backups.clear();
  if (member.budget) member.runtime->end_life();  // as in bury()
  if (member.log) member.log->close();
  // The power can fail during the last writes of a stop. The next start must not find the disk still switched off.
  if (!is_guest() && member.disk && member.disk->has_lost_power()) return bury(member, Unsynced::drawn);
  notice_deleted_folder(member);
}

bool Simulation::World::damage(Member& member, DiskPart part) {
  if (!member.disk || !disk_storage_.find || member.disk->is_damaged()) return false;
  const auto damaged = static_cast<std::size_t>(
      std::count_if(members_.begin(), members_.end(), [](const Member& m) { return m.disk->is_damaged(); }));
  const Configuration& now = configuration();
  const std::size_t outgoing = now.outgoing_voters.size();
  const std::size_t voters = outgoing == 0 ? now.voters.size() : std::min(now.voters.size(), outgoing);
  if (damaged + 1 > (voters - 1) / 2) return false;
  const auto range = disk_storage_.find(member.disk->files(), member.id, part);
  if (!range) return false;
  const std::string where = member.disk->damage(*range);
  if (where.empty()) return false;
  static constexpr std::string_view kNames[] = {"disk.flip_hard_state", "disk.flip_log_middle", "disk.flip_log_tail",
                                                "disk.flip_snapshot"};
  note(kNames[static_cast<std::size_t>(part)], member.id, where);
  watchers_.on_damaged(member.id);
  return true;
}

bool Simulation::World::corrupt(Member& member, const Corruption& corruption) {
  if (!member.disk) return false;
  if (corruption.is_harmless) {
    note("disk.torn_write", member.id, corruption.path + " is garbled at byte " + std::to_string(corruption.offset));
    for (const World* const group : groups()) group->watchers_.on_garbled(member.id);
    return corruption.apply_to(member.disk->files());
  }
  if (!(member.log ? member.log->corrupt(corruption) : corruption.apply_to(member.disk->files()))) return false;
  const std::string& path = corruption.path;
  const std::string offset = std::to_string(corruption.offset);
  switch (corruption.kind) {
    case Corruption::Kind::overwrite:
      note("disk.overwritten", member.id,
           path + ", " + std::to_string(corruption.bytes.size()) + " bytes at " + offset);
      break;
    case Corruption::Kind::removal:
      note("disk.file_removed", member.id, path);
      break;
    case Corruption::Kind::cut:
      note("disk.file_shortened", member.id, path + " to " + offset + " bytes");
      break;
    case Corruption::Kind::bad_sector:
      note("disk.bad_sector", member.id, path + " at byte " + offset);
      break;
  }
  for (const World* const group : groups()) {
    if (!is_on_hosts() || is_used_by(path, group->group_)) group->watchers_.on_damaged(member.id);
  }
  return true;
}

const Configuration& Simulation::World::configuration() const {
  const Configuration* newest = &genesis_;
  LogId at;
  for (const Member& member : members_) {
    const Core* const core = is_up(member) ? member.node->core() : nullptr;
    if (core == nullptr || core->configuration().at <= at) continue;
    newest = &core->configuration().value;
    at = core->configuration().at;
  }
  return *newest;
}

/// Returns whether a quorum of the cluster has a durable log that ends with `last`, even without `member`.
bool Simulation::World::is_on_quorum_without(const Member& member, LogId last) const {
  const auto has = [&](const Peer& peer) {
    if (peer.id.value > members_.size()) return false;
    const Member& other = members_[peer.id.value - 1];
    const Core* const core = other.id != member.id && is_up(other) ? other.node->core() : nullptr;
    return core != nullptr && core->status().log_last == last && core->status().durable == last.index;
  };
  const auto is_on_majority = [&](const std::vector<Peer>& voters) {
    return static_cast<std::size_t>(std::count_if(voters.begin(), voters.end(), has)) >= voters.size() / 2 + 1;
  };
  const Configuration& now = configuration();
  return is_on_majority(now.voters) && (now.outgoing_voters.empty() || is_on_majority(now.outgoing_voters));
}

bool Simulation::World::lose_entries(Member& member) {
  if (member.node || (member.disk && member.disk->is_damaged())) return false;
  const std::unique_ptr<Storage> storage = storage_of(member);
  const auto state = storage->open();
  if (!state || !*state) return false;
  const LogId covered = (*state)->snapshot ? (*state)->snapshot->last : LogId{};
  const LogIndex first = next(std::max((*state)->start.index, covered.index));
  const LogId last = (*state)->last;
  if (last.index < first || !is_on_quorum_without(member, last)) return false;
  WriteBatch batch;
  batch.truncate_from = first;
  if (storage->write(batch)) return false;
  note("disk.lost_entries", member.id, std::to_string(first.value) + " to " + std::to_string(last.index.value));
  watchers_.on_entries_lost(member.id, first);
  return true;
}

bool Simulation::World::replace_disk(Member& member) {
  if (member.node || !member.disk) return false;
  if (member.log) {  // it refers to the disk, as all groups do
    member.disk->files().erase_all();
    member.log->forget_damage();
  } else {
    member.disk = std::make_unique<SimulatedDisk>(options_.seed + member.lives, member.id);
  }
  note("disk.replaced", member.id);
  for (World* const group : groups()) group->forget_replica(group->member(member.id));
  return true;
}

bool Simulation::World::restore_disk(Member& member, const DiskImage& copy) {
  if (member.node || !member.disk) return false;
  member.disk->files().restore(copy);
  member.disk->forget_flip();
  if (member.log) member.log->forget_damage();
  note("disk.restored", member.id);
  for (const World* const group : groups()) group->watchers_.on_disk_restored(member.id);
  return true;
}

bool Simulation::World::delete_folder(Member& member) {
  if (!member.disk || !is_up(member)) return false;
  member.disk->files().erase_all();
  member.disk->forget_flip();
  member.is_folder_deleted = true;
  note("disk.folder_deleted", member.id);
  for (const World* const group : groups()) group->watchers_.on_folder_deleted(member.id);
  return true;
}

bool Simulation::World::swap_disk(Member& member) {
  if (member.node || !member.disk) return false;
  if (!member.spare_disk) member.spare_disk = std::make_unique<SimulatedDisk>(options_.seed + member.lives, member.id);
  member.disk->free();  // free_disk() would not reach it any more
  member.spare_disk->files().set_block_bytes(member.disk->files().block_bytes("/"));
  member.disk.swap(member.spare_disk);
  if (member.state_disk) {
    FaultFileSystem& files = member.state_disk->files();
    const std::optional<DiskImage> spare = std::exchange(member.spare_state, files.image());
    files.restore(spare ? *spare : FaultFileSystem().image());
  }
  note("disk.swapped", member.id);
  watchers_.on_disk_swapped(member.id);
  return true;
}

FaultFileSystem& Simulation::World::state_machine_disk(Member& member) const {
  // Another seed, so that a crash treats the two disks of a node independently.
  if (!member.state_disk) member.state_disk = std::make_unique<SimulatedDisk>(~options_.seed, member.id);
  return member.state_disk->files();
}

// Reports of the nodes.

void Simulation::World::on_protocol_ran(NodeId id) {
  Member& member = this->member(id);
  if (is_on_hosts()) {
    SimulatedBudget& budget = *first_.member(id).budget;
    budget.note(group_, member.node->permits_held(), member.node->core());
    watchers_.on_host_usage(id, budget.mean_bytes());
  }
  if (!watchers_.empty()) {
    if (const Core* core = member.node->core()) {
      if (!member.has_failed) watchers_.on_stepped(id, *core);
      watchers_.on_gauges(id, member.node->options(), member.node->gauges());
    }
  }
  bury_the_doomed(member);
}

void Simulation::World::on_lane_ran(NodeId id) {
  bury_the_doomed(member(id));
}

void Simulation::World::bury_the_doomed(Member& member) {
  if (member.doom) {
    bury(member, *member.doom);
  } else if ((member.disk && member.disk->has_lost_power()) ||
             (member.state_disk && member.state_disk->files().power_is_off())) {
    bury(member, Unsynced::drawn);
  } else if (is_on_hosts()) {
    first_.member(member.id).log->poll();
  }
}

void Simulation::World::on_state(NodeId id, NodeState state) {
  Member& member = this->member(id);
  if (state == NodeState::failed) {
    member.has_failed = true;
    if (watchers_.empty()) return;
    const Status status = member.node->status();
    watchers_.on_failed(id, status.failure.value_or(Failure{}));
  } else if (state == NodeState::stopped) {
    watchers_.on_stopped(id);
  } else if (state == NodeState::running && member.node->core() != nullptr && member.disk &&
             member.disk->has_overlooked_damage()) {
    note("disk.damage_overlooked", id);
  }
}

void Simulation::World::note(std::string_view kind, NodeId node, std::string detail) const {
  if (!watchers_.empty()) watchers_.on_fault({kind, node, {}, std::move(detail)});
}

// Time.

void Simulation::World::move_to(TimePoint time) {
  if (time == told_ || watchers_.empty()) return;
  told_ = time;
  watchers_.on_time(time);
  for (const World* const guest : guests_) guest->watchers_.on_time(time);
}

bool Simulation::World::run_until(const std::function<bool()>& condition, Duration limit) {
  const TimePoint end = heap_.now() + limit;
  while (!condition || !condition()) {
    if (heap_.is_empty() || heap_.next_time() > end) {
      move_to(end);
      heap_.move_to(end);
      return condition && condition();
    }
    move_to(heap_.next_time());
    heap_.run_next();
  }
  return true;
}

}  // namespace libraft::testkit
