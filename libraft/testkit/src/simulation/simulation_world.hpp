// Simulation::World: the nodes of a simulation, with their time, network and watchers.
#pragma once

#include "node/node.hpp"
#include "simulation/simulated_disk.hpp"
#include "simulation/simulated_events.hpp"
#include "simulation/simulated_network.hpp"
#include "simulation/simulated_runtime.hpp"
#include "simulation/simulation_watchers.hpp"

#include <libraft/backup.hpp>
#include <libraft/observer.hpp>
#include <libraft/testkit/simulation.hpp>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::testkit {

/// The actions that were scheduled with Simulation::at().
class SimulatedAgenda final : private EventTarget {
 public:
  explicit SimulatedAgenda(EventHeap& heap) : heap_(heap) {}
  void at(TimePoint time, std::function<void()> action);

 private:
  void on_event(std::uint64_t what) override;

  EventHeap& heap_;
  std::vector<std::function<void()>> actions_;  // slots are reused
  std::vector<std::size_t> free_;
};

class Simulation::World final : private SimulatedRuntime::Host {
 public:
  World(const SimulationOptions& options, StateMachineFactory state_machine, StorageFactory storage,
        DiskStorage disk_storage);
  ~World();
  World(const World&) = delete;
  World& operator=(const World&) = delete;

  /// Reports each step of a core to the watchers.
  struct Steps final : node::CoreListener {
    Steps(Watchers& the_watchers, NodeId the_id) : watchers(the_watchers), id(the_id) {}
    void on_core_started(const base::CoreSettings& options, const CoreStart& start, const CoreStatus& status) override {
      watchers.on_core_started(id, options, start, status);
    }
    void on_core_ended() override { watchers.on_core_ended(id); }
    void on_core_step(const node::CoreStep& step) override { watchers.on_core_step(id, step); }
    Watchers& watchers;
    const NodeId id;
  };

  /// A node with its machine. The machine and its disk survive a crash.
  struct Member {
    NodeId id;
    std::unique_ptr<SimulatedRuntime> runtime;
    std::unique_ptr<SimulatedDisk> disk;        // nullptr: the storage is not on files
    std::unique_ptr<SimulatedDisk> spare_disk;  // nullptr: it is empty
    std::unique_ptr<SimulatedDisk> state_disk;  // of the state machine; nullptr: nobody has asked for it
    std::optional<DiskImage> spare_state;       // belongs to spare_disk; nullopt: it is empty
    std::unique_ptr<Steps> steps;
    std::unique_ptr<node::Node> node;
    std::vector<std::shared_ptr<libraft::Backup>> backups;  // see OpenBackup
    std::uint64_t lives = 0;
    Release release;  // for the next start
    bool has_failed = false;
    bool is_folder_deleted = false;  // in this life
    std::optional<Unsynced> doom;    // if set, the node crashes as soon as none of its code runs
  };
  [[nodiscard]] Member& member(NodeId id) { return members_.at(id.value - 1); }
  [[nodiscard]] std::vector<Member>& members() { return members_; }
  [[nodiscard]] static bool is_up(const Member& member) { return member.node && !member.doom; }

  void start(Member& member);
  void crash(Member& member, Unsynced unsynced);
  void stop(Member& member);
  void begin_stop(Member& member);
  /// Removes a node that stopped cleanly.
  void leave(Member& member);
  /// Returns the newest members that a running node knows.
  [[nodiscard]] const Configuration& configuration() const;
  [[nodiscard]] bool is_on_quorum_without(const Member& member, LogId last) const;
  [[nodiscard]] const DiskStorage& disk_storage() const { return disk_storage_; }
  /// Returns an empty disk, whose crashes differ from those of the earlier ones.
  [[nodiscard]] std::unique_ptr<SimulatedDisk> new_disk(const Member& member) const {
    return std::make_unique<SimulatedDisk>(options_.seed + member.lives, member.id);
  }
  [[nodiscard]] SimulatedDisk& state_disk_of(Member& member) const;
  /// Tells the watchers that the node has lost all data, and deletes those of its state machine.
  void forget_data(Member& member);
  bool run_until(const std::function<bool()>& condition, Duration limit);
  void note(std::string_view kind, NodeId node, std::string detail = {});

  // See node_access.hpp.
  [[nodiscard]] NodeOptions options_of(const Member& member) const;
  [[nodiscard]] std::unique_ptr<Storage> storage_of(Member& member) const;
  [[nodiscard]] std::uint32_t storage_version() const { return storage_version_; }
  std::function<base::Limits(NodeId)> limits_of = [](NodeId) { return base::Limits{}; };
  node::Provenance provenance;  ///< of each node that starts

  [[nodiscard]] EventHeap& heap() { return heap_; }
  [[nodiscard]] SimulatedNetwork& network() { return network_; }
  [[nodiscard]] SimulatedAgenda& agenda() { return agenda_; }
  [[nodiscard]] Watchers& watchers() { return watchers_; }

 private:
  class Listener;

  void on_protocol_ran(NodeId node) override;
  void on_lane_ran(NodeId node) override;
  void on_state(NodeId node, NodeState state);
  void bury_the_doomed(Member& member);
  void bury(Member& member, Unsynced unsynced);
  void notice_deleted_folder(Member& member);
  [[nodiscard]] Components components_of(Member& member);
  void move_to(TimePoint time);

  const SimulationOptions options_;
  const StateMachineFactory state_machine_;
  const StorageFactory storage_;    // either this one
  const DiskStorage disk_storage_;  // or this one is set
  Watchers watchers_;
  EventHeap heap_;
  TimePoint told_ = TimePoint::min();  // the last time that was reported to the watchers
  SimulatedNetwork network_;
  SimulatedAgenda agenda_;
  Configuration genesis_;
  std::uint32_t storage_version_ = kNewestClusterVersion;
  std::vector<Member> members_;
};

}  // namespace libraft::testkit
