// PassingFaults: starts the hosts of a run, and strikes them and their network with faults that destroy no data.
#pragma once

#include "placed/fleet.hpp"

#include <libraft/export.hpp>

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace libraft::testkit::placed {

class LIBRAFT_EXPORT PassingFaults {
 public:
  explicit PassingFaults(Fleet& fleet) : fleet_(fleet), random_(fleet.stage.stream(Draws::nemesis)) {}

  /// Returns the names of all kinds.
  [[nodiscard]] static std::vector<std::string> kinds();
  /// Draws the faults of the links and the clocks that last until heal().
  void draw_background();
  void start(NodeId id);
  /// The host runs the previous release until some restart. At first, all upgraded hosts have a hold, and may return.
  void start_old(NodeId id);
  void inject();
  /// Its kind and its victim do not depend on the faults before it, so that a run can leave those out.
  void inject(std::uint64_t event);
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
  void disturb_machine(SimulatedHost& host, std::uint64_t kind);
  void disturb_links(NodeId id, std::uint64_t kind);

  Fleet& fleet_;
  RandomStream random_;
  std::set<NodeId> founded_old_;
  std::map<NodeId, Software> software_;  // of the last start
  bool is_held_ = false;                 // the operator has not ended the hold of the upgrade
  std::set<NodeId> broken_;
  std::map<NodeId, TimePoint> down_until_;
  TimePoint split_until_;
};

}  // namespace libraft::testkit::placed
