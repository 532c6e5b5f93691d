// Simulation::World: the nodes of a simulation, with their time, network and watchers.
#pragma once

#include "node/node.hpp"
#include "simulation/corruption.hpp"
#include "simulation/hosts.hpp"
#include "simulation/simulated_budget.hpp"
#include "simulation/simulated_disk.hpp"
#include "simulation/simulated_endpoints.hpp"
#include "simulation/simulated_events.hpp"
#include "simulation/simulated_log.hpp"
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
  /// Creates the nodes of `model` as a further group on the hosts of `first`. See hosts.hpp.
  World(const World& model, World& first, GroupId group);
  ~World();
  World(const World&) = delete;
  World& operator=(const World&) = delete;

  /// Reports each step of a core to the watchers.
  struct Steps final : node::CoreListener {
    Steps(const Watchers& the_watchers, NodeId the_id) : watchers(the_watchers), id(the_id) {}
    void on_core_started(const base::CoreSettings& options, const CoreStart& start, const CoreStatus& status) override {
      watchers.on_core_started(id, options, start, status);
    }
    void on_core_ended() override { watchers.on_core_ended(id); }
    void on_core_step(const node::CoreStep& step) override { watchers.on_core_step(id, step); }
    const Watchers& watchers;
    const NodeId id;
  };

  /// A node with its machine. The machine and its disk survive a crash.
  struct Member {
    NodeId id;
    std::unique_ptr<SimulatedRuntime> runtime;
    std::shared_ptr<SimulatedDisk> disk;        // nullptr: the storage is not on files
    std::shared_ptr<SimulatedDisk> spare_disk;  // nullptr: it is empty
    std::unique_ptr<SimulatedDisk> state_disk;  // of the state machine; nullptr: nobody has asked for it
    std::optional<DiskImage> spare_state;       // belongs to spare_disk; nullopt: it is empty
    std::unique_ptr<SimulatedLog> log;          // only in the first group of hosts
    std::unique_ptr<SimulatedBudget> budget;    // likewise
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
  bool damage(Member& member, DiskPart part);
  bool corrupt(Member& member, const Corruption& corruption);
  bool lose_entries(Member& member);
  bool restore_disk(Member& member, const DiskImage& copy);
  bool delete_folder(Member& member);
  bool replace_disk(Member& member);
  bool swap_disk(Member& member);
  [[nodiscard]] FaultFileSystem& state_machine_disk(Member& member) const;
  bool run_until(const std::function<bool()>& condition, Duration limit);
  void note(std::string_view kind, NodeId node, std::string detail = {}) const;
  void make_hosts(const HostOptions& options);
  void forget_replica(Member& member);
  [[nodiscard]] const SimulatedLog* find_log(NodeId host) const { return first_.member(host).log.get(); }

  // See node_access.hpp.
  [[nodiscard]] NodeOptions options_of(const Member& member) const;
  [[nodiscard]] std::unique_ptr<Storage> offline_storage_of(Member& member) const;
  [[nodiscard]] std::uint32_t storage_version() const { return storage_version_; }
  std::function<base::Limits(NodeId)> limits_of = [](NodeId) { return base::Limits{}; };
  node::Provenance provenance;  ///< of each node that starts

  [[nodiscard]] EventHeap& heap() { return heap_; }
  [[nodiscard]] SimulatedNetwork& network() { return network_; }
  [[nodiscard]] SimulatedAgenda& agenda() { return agenda_; }
  [[nodiscard]] Watchers& watchers() { return watchers_; }

 private:
  class Listener;

  void add_members();
  void on_protocol_ran(NodeId node) override;
  void on_lane_ran(NodeId node) override;
  void on_state(NodeId node, NodeState state);
  void bury_the_doomed(Member& member);
  void bury(Member& member, Unsynced unsynced);
  void notice_deleted_folder(Member& member);
  [[nodiscard]] Components components_of(Member& member);
  [[nodiscard]] std::unique_ptr<Storage> storage_of(Member& member) const;
  /// Returns the newest members that a running node knows.
  [[nodiscard]] const Configuration& configuration() const;
  [[nodiscard]] bool is_on_quorum_without(const Member& member, LogId last) const;
  void move_to(TimePoint time);

  // simulation_hosts.cpp
  [[nodiscard]] bool is_on_hosts() const { return group_ != GroupId{}; }
  [[nodiscard]] bool is_guest() const { return &first_ != this; }
  /// Returns this group and the further ones on its machines.
  [[nodiscard]] std::vector<World*> groups();
  /// Ends the node of a further group, whose process ends.
  void end_guest(Member& member, Unsynced unsynced);
  void ask_for_snapshot(NodeId host, GroupId group);

  const SimulationOptions options_;
  const StateMachineFactory state_machine_;
  const StorageFactory storage_;    // either this one
  const DiskStorage disk_storage_;  // or this one is set
  Watchers watchers_;
  World& first_;   // owns the time, the network and the machines; this one, unless it is a further group of hosts
  GroupId group_;  // zero unless the machines are hosts
  EventHeap own_heap_;
  EventHeap& heap_;
  TimePoint told_ = TimePoint::min();  // the last time that was reported to the watchers
  std::optional<SimulatedNetwork> own_network_;
  SimulatedNetwork& network_;
  std::optional<SimulatedEndpoints> endpoints_;  // only in the first group of hosts
  std::vector<World*> guests_;                   // likewise: the further groups
  SimulatedAgenda agenda_;
  Configuration genesis_;
  std::uint32_t storage_version_ = kNewestClusterVersion;
  std::vector<Member> members_;
};

}  // namespace libraft::testkit
