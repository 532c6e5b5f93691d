// Nemesis: starts the hosts of a trial, and strikes them and their network with faults.
#pragma once

#include "placement/cluster.hpp"

#include <cstdint>
#include <optional>
#include <set>

namespace placement_test {

/// Each trial has only one of these, because a group of three survives the loss of only one disk.
enum class Event {
  restore,
  upgrade,
  disaster,
  new_address,
  wiped_founder,
  lost_disk,
  lost_log,
  swapped_disk,
  older_disk,
  lost_entries,
  damage,
};
inline constexpr std::uint64_t kEvents = 11;

class Nemesis {
 public:
  Nemesis(Cluster& cluster, Event event) : cluster_(cluster), event_(event), random_(cluster.stage.seed, 102, 0) {}

  /// Draws the faults of the links and the clocks, and starts the founders.
  void begin(std::uint64_t founders);
  void start(NodeId id);
  void inject_fault();
  void end_fault();
  void heal();
  /// Ends all faults, too.
  void restart_all();
  /// Takes one of the two steps of the event, if that is a fault of one host. Returns false if it must not happen now.
  bool strike(bool is_second);

  [[nodiscard]] const std::set<NodeId>& started() const { return started_; }
  [[nodiscard]] NodeId any_started();
  [[nodiscard]] NodeId victim() const { return victim_; }

  std::set<NodeId> lost;  ///< stay down

 private:
  void disturb_machine(SimulatedHost& host, std::uint64_t kind);
  void disturb_links(NodeId id, std::uint64_t kind);
  void restart_after_error(NodeId id);
  [[nodiscard]] bool may_lose_disk();
  bool replace_disk(SimulatedHost& host, bool is_second);
  void relocate(SimulatedHost& host);
  bool damage(SimulatedHost& host);
  void lose_entries(SimulatedHost& host);

  Cluster& cluster_;
  const Event event_;
  kit::RandomStream random_;
  std::set<NodeId> started_;
  std::set<NodeId> old_;     // run the old release
  std::set<NodeId> broken_;  // their nodes may fail until the next restart
  NodeId victim_;
  std::optional<kit::DiskImage> image_;
};

}  // namespace placement_test
