#include "simulation/simulation_world.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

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
      network_(heap_, watchers_, options.seed, options.nodes, LinkFaults{}),
      agenda_(heap_) {
  LinkFaults links;
  links.loss_ppm = options.loss_ppm;
  links.duplication_ppm = options.duplication_ppm;
  links.delay_min = options.message_delay_min;
  links.delay_max = options.message_delay_max;
  network_.set_all(links);
  SimulatedRuntime::Host& host = *this;
  for (std::uint64_t value = 1; value <= options_.nodes; ++value) {
    const NodeId id{value};
    Member member;
    member.id = id;
    member.runtime = std::make_unique<SimulatedRuntime>(heap_, host, id, options_.seed, options_.work_delay_max);
    if (disk_storage_.make) member.disk = new_disk(member);
    member.steps = std::make_unique<Steps>(watchers_, id);
    members_.push_back(std::move(member));
    const bool is_first = options_.first_voters == 0 || value <= options_.first_voters;
    if (is_first) genesis_.voters.push_back({id, "node-" + std::to_string(value)});
  }
}

Simulation::World::~World() {
  watchers_.clear();  // they may be destroyed already
  for (Member& member : members_) {
    if (member.node) bury(member, Unsynced::lost);
  }
}

void Simulation::World::start(Member& member) {
  if (member.node && member.has_failed && !member.runtime->is_inside()) bury(member, Unsynced::kept);
  if (member.node) return;
  ++member.lives;
  member.has_failed = false;
  member.runtime->begin_life();
  if (member.disk) member.disk->begin_life();
  watchers_.on_started(member.id, member.lives);
  const std::uint64_t seed = options_.seed * 1000003 + member.id.value * 1009 + member.lives;
  node::Setup setup{.randomness = {seed, {seed}}, .limits = limits_of(member.id), .provenance = provenance};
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
  components.transport = std::make_unique<SimulatedCard>(network_, member.id);
  components.storage = storage_of(member);
  storage_version_ = std::min(storage_version_, components.storage->newest_cluster_version());
  components.state_machine = state_machine_(member.id);
  components.observer = std::make_shared<Listener>(*this, member.id);
  if (!watchers_.empty() || member.disk)
    components.storage = watched(std::move(components.storage), member.id, watchers_, member.disk.get());
  if (options_.begins_writes) components.storage = with_async_writes(std::move(components.storage), *member.runtime);
  if (!watchers_.empty()) {
    components.state_machine =
        watched(std::move(components.state_machine), member.id, watchers_, member.state_disk.get());
  }
  return components;
}

std::unique_ptr<Storage> Simulation::World::storage_of(Member& member) const {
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
  member.doom.reset();
  member.runtime->end_life();  // first, so that none of its jobs run
  network_.detach(member.id);
  network_.close_connections(member.id);
  if (member.disk) member.disk->files().power_off();  // the destructors below must not change files
  if (member.state_disk) member.state_disk->files().power_off();
  member.node.reset();
  member.backups.clear();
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
  // Only now, because a state machine need not survive the loss of its files while it runs.
  if (std::exchange(member.is_folder_deleted, false)) forget_data(member);
}

void Simulation::World::forget_data(Member& member) {
  if (member.state_disk) member.state_disk->files().erase_all();
  watchers_.on_disk_lost(member.id);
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
  const auto on_stopped = [this, &member, life = member.lives](std::error_code) {
    agenda_.at(heap_.now(), [this, &member, life] {
      if (member.node && member.lives == life) leave(member);
    });
  };
  member.node->stop({}, detail::make_completion<std::error_code>(on_stopped));
}

// Requests that arrived last are completed too.
void Simulation::World::leave(Member& member) {
  member.runtime->finish_posts();
  if (!member.node) return;
  member.runtime->end_life();
  network_.detach(member.id);
  member.node.reset();
  member.backups.clear();
  // The power can fail during the last writes of a stop. The next start must not find the disk still switched off.
  if (member.disk && member.disk->has_lost_power()) return bury(member, Unsynced::drawn);
  notice_deleted_folder(member);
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

SimulatedDisk& Simulation::World::state_disk_of(Member& member) const {
  // Another seed, so that a crash treats the two disks of a node independently.
  if (!member.state_disk) member.state_disk = std::make_unique<SimulatedDisk>(~options_.seed, member.id);
  return *member.state_disk;
}

// Reports of the nodes.

void Simulation::World::on_protocol_ran(NodeId id) {
  Member& member = this->member(id);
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

void Simulation::World::note(std::string_view kind, NodeId node, std::string detail) {
  if (!watchers_.empty()) watchers_.on_fault({kind, node, {}, std::move(detail)});
}

// Time.

void Simulation::World::move_to(TimePoint time) {
  if (time == told_ || watchers_.empty()) return;
  told_ = time;
  watchers_.on_time(time);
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
