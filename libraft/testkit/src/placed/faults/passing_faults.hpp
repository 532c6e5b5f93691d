// PassingFaults: starts the hosts of a run, and strikes them and their network with faults that destroy no data.
#pragma once

#include "placed/fleet.hpp"

#include <libraft/export.hpp>

#include <cstdint>
#include <map>
#include <set>
#include <utility>

namespace libraft::testkit::placed {

class LIBRAFT_EXPORT PassingFaults {
 public:
  explicit PassingFaults(Fleet& fleet) : fleet_(fleet), random_(fleet.stage.stream(Draws::nemesis)) {}

  /// Draws the faults of the links and the clocks that last until heal().
  void draw_background();
  void start(NodeId id);
  /// The host runs the previous release until some restart. At first, all upgraded hosts have a hold, and may return.
  void start_old(NodeId id);
  void inject();
  /// Its kind and its victim do not depend on the faults before it, so that a run can leave those out.
  void inject(std::uint64_t event);
  /// Takes the next steps of crash loops and of restarts of groups. Call it regularly.
  void tend();
  void end_some();
  /// Ends all faults, and starts all hosts that are not held down.
  void heal();
  void restart_all();

  /// Crashes a host, which stays down for `time`.
  void hold_down(NodeId id, Duration time) {
    hold_down_after_crash(id, time);
    fleet_.host(id).crash();
  }
  /// The host stays down for `time` if it crashes meanwhile.
  void hold_down_after_crash(NodeId id, Duration time) { down_until_[id] = fleet_.stage.now() + time; }
  [[nodiscard]] bool is_held_down(NodeId id) { return fleet_.stage.now() < down_until_[id]; }
  /// Cuts these hosts off from the others, for at least `time`.
  void split(const std::set<NodeId>& side, Duration time);
  /// Ends what these two functions have begun, at the next heal().
  void release();
  void release(NodeId id) { down_until_.erase(id); }
  /// Its nodes may fail until its next restart.
  void note_broken(NodeId id) { broken_.insert(id); }

 private:
  [[nodiscard]] Software draw_software(NodeId id);
  // Each ignores the faults of the others.
  void disturb_links(NodeId id, Fault fault);
  void disturb_process(SimulatedHost& host, Fault fault, Duration lasts);
  void disturb_disks(SimulatedHost& host, Fault fault, Duration lasts);
  /// Ends the faults of a machine that end without a restart.
  static void relieve(SimulatedHost& host);

  Fleet& fleet_;
  Stage& stage_ = fleet_.stage;
  RandomStream random_;
  std::set<NodeId> founded_old_;
  std::map<NodeId, Software> software_;  // of the last start
  bool is_held_ = false;                 // the operator has not ended the hold of the upgrade
  std::set<NodeId> broken_;
  LinkFaults background_;
  bool cuts_starts_ = false;                      // the power may fail while a host opens its logs
  std::map<NodeId, std::uint64_t> crashes_left_;  // of crash loops
  std::set<std::pair<NodeId, GroupId>> stopped_;
  std::map<NodeId, TimePoint> down_until_;
  TimePoint split_until_;
};

}  // namespace libraft::testkit::placed
