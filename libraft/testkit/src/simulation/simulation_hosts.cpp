// The parts of Simulation::World that only hosts of several groups need. See hosts.hpp.
#include "simulation/simulation_world.hpp"

#include <chrono>

namespace libraft::testkit {

Simulation::World::World(const World& model, World& first, GroupId group)
    : options_(model.options_),
      state_machine_(model.state_machine_),
      first_(first),
      group_(group),
      heap_(first.heap_),
      network_(first.network_),
      agenda_(heap_) {
  add_members();
  network_.watch_group(group, watchers_);
  first.guests_.push_back(this);
}

void Simulation::World::make_hosts(const HostOptions& options) {
  group_ = kFirstGroup;
  std::vector<const SimulatedRuntime*> machines;
  for (Member& member : members_) {
    machines.push_back(member.runtime.get());
    member.budget = std::make_unique<SimulatedBudget>(options_.seed, member.id);
    SimulatedLog::Callbacks callbacks;
    callbacks.on_snapshot_wanted = [this, id = member.id](GroupId group) { ask_for_snapshot(id, group); };
    callbacks.after_job = [this, &member] { bury_the_doomed(member); };
    callbacks.on_marked = [this, id = member.id] {
      for (const World* const group : groups()) group->watchers_.on_sealed(id);
    };
    member.log =
        std::make_unique<SimulatedLog>(*member.runtime, *member.disk, options, options_.seed, std::move(callbacks));
  }
  endpoints_.emplace(heap_, network_, machines, options.beat);
}

std::vector<Simulation::World*> Simulation::World::groups() {
  std::vector<World*> all{this};
  all.insert(all.end(), guests_.begin(), guests_.end());
  return all;
}

void Simulation::World::ask_for_snapshot(NodeId host, GroupId group) {
  for (World* const guest : guests_) guest->ask_for_snapshot(host, group);
  if (group != group_ || !is_up(member(host))) return;
  member(host).node->snapshot(std::chrono::seconds(10),
                              detail::make_completion<std::error_code, LogId>([](std::error_code, LogId) {}));
}

void Simulation::World::end_guest(Member& member, Unsynced unsynced) {
  if (member.state_disk) member.state_disk->files().power_off();
  member.doom.reset();
  member.runtime->end_life();
  const bool was_up = std::exchange(member.node, nullptr) != nullptr;
  member.runtime->end_life();  // again, because the end of one ticket of the node may have granted another
  if (member.state_disk) member.state_disk->crash(unsynced);
  if (was_up) watchers_.on_crashed(member.id);
}

void Simulation::World::forget_replica(Member& member) {
  if (member.state_disk) member.state_disk->files().erase_all();
  watchers_.on_disk_lost(member.id);
}

}  // namespace libraft::testkit
