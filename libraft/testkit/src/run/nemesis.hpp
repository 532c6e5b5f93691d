// Nemesis: causes the faults of a plan and ends them.
#pragma once

#include "run/caretaker.hpp"
#include "run/cluster.hpp"
#include "run/faults/fault_limits.hpp"
#include "run/faults/releases.hpp"
#include "run/faults/strikes.hpp"
#include "run/plan.hpp"
#include "simulation/watcher.hpp"

#include <libraft/types.hpp>

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace libraft::testkit {

class Nemesis final : public Watcher, private Part {
 public:
  Nemesis(Cluster& cluster, Caretaker& caretaker, Releases& releases, const FaultLimits& limits)
      : Part(cluster), caretaker_(caretaker), releases_(releases), limits_(limits) {}

  /// Schedules all events of the plan.
  void begin(const Plan& plan);

  /// Cancels the rest of the plan. Starts and heals the nodes in `core`, the quorum that must then make progress; their
  /// pauses last until healed_at(). Gives each of the other nodes a permanent fault, which `draw` decides.
  void settle(const std::set<NodeId>& core, std::uint64_t draw);
  /// Heals all nodes.
  void heal_all();
  /// The time when the last pause or stall ends.
  [[nodiscard]] TimePoint healed_at() const { return healed_at_; }

  /// Returns whether a fault may have made the node fail since its last start.
  [[nodiscard]] bool may_fail(NodeId id) const {
    return full_.contains(id) || doomed_.contains({id, cluster_.lives(id)});
  }
  [[nodiscard]] bool is_stopping(NodeId id) const { return stopping_.contains({id, cluster_.lives(id)}); }
  [[nodiscard]] std::uint64_t crashes() const { return crashes_; }
  /// How often each kind of fault struck. The permanent faults of settle() do not count.
  [[nodiscard]] const std::map<Fault, std::uint64_t>& strikes() const { return strikes_; }
  /// Called for faults that the simulation does not report to its watchers.
  std::function<void(const FaultNote&)> on_strike;

  // Watcher: restarts nodes that crashed in a write or failed.
  void on_crashed(NodeId id) override;
  void on_stopped(NodeId id) override;
  void on_sent(const Message& message) override;
  void on_failed(NodeId id, const Failure& failure) override;
  void on_core_step(NodeId id, const node::CoreStep& step) override;

 private:
  void strike(const FaultEvent& event);
  void strike_links(const FaultEvent& event, const Target& target, NodeId node);
  void strike_process(const FaultEvent& event, const Target& target, NodeId node);
  void strike_disk(const FaultEvent& event, NodeId node);
  void cut_for(const Links& links, Duration duration);
  void cut(NodeId from, NodeId to, int difference);
  void clog_for(const FaultEvent& event, const Target& target, NodeId node);
  void change_members(const FaultEvent& event, NodeId node);
  void crash_for(NodeId id, Duration duration);
  /// Starts a node that a fault has ended.
  void restart(NodeId id);
  void stop_for(NodeId id, Duration duration);
  void crash_again(NodeId id, std::uint64_t times, std::uint64_t draw);
  void fill_before_start(NodeId id);
  void make_room(NodeId id);
  void hold(NodeId id, Duration duration, bool is_disk);
  void stand_still(NodeId id);
  void break_for_good(NodeId id, const std::set<NodeId>& core, Random& random);
  [[nodiscard]] bool remembers_a_run(NodeId id) const;
  void revive(NodeId id);
  void upgrade_if_refused(NodeId id);
  [[nodiscard]] NodeId node_or_leader(NodeId wanted, std::uint64_t draw) const;
  /// Calls `action` after `duration`, unless settle() or heal_all() was called meanwhile.
  void later(Duration duration, std::function<void()> action);
  void count(Fault fault) { ++strikes_[fault]; }
  /// Counts the fault and calls on_strike.
  void report(Fault fault, NodeId node = {}, NodeId other = {}, std::string detail = {});
  void doom(NodeId id) { doomed_.insert({id, cluster_.lives(id)}); }

  // nemesis_impairments.cpp: faults of a node that still answers.
  void impair(const FaultEvent& event, NodeId node);
  /// Gives the node one of these faults for good. Returns false if the run has none of them.
  bool impair_for_good(NodeId id, Random& random);
  void lose_large_from(NodeId id, bool is_losing);
  void hang_for_good(NodeId id);
  /// Strikes the disk of a durable state machine.
  void strike_state(const FaultEvent& event, NodeId node);

  // nemesis_data.cpp: faults that destroy stored data.
  void strike_data(const FaultEvent& event, const Target& target, NodeId node);
  void flip(NodeId id, const FaultEvent& event);
  void lose_entries(NodeId id, Duration down);
  void lose_disk(NodeId id, const FaultEvent& event);
  void rot(const FaultEvent& event, const Target& target, NodeId node);
  void lose_tail(NodeId id, const FaultEvent& event);
  [[nodiscard]] bool can_garble() const;
  void garble(NodeId id);
  void rot_snapshot(NodeId follower, const FaultEvent& event);
  void restore_later(NodeId id, const FaultEvent& event, const Backup& backup, int attempts);
  void swap_disk(NodeId id, const FaultEvent& event, std::uint64_t times);
  /// Often crashes the leader just before a node returns that was struck by `event`.
  void ambush(const FaultEvent& event);
  /// Damages the disk and counts the fault, unless this exceeds the limits.
  bool corrupt(NodeId id, Fault fault, const std::vector<Corruption>& corruptions);
  bool flip_in(NodeId id, Fault fault, DiskPart part, Random& random);

  Caretaker& caretaker_;
  Releases& releases_;
  const FaultLimits& limits_;
  std::uint64_t era_ = 0;  // actions from an older era are cancelled
  TimePoint healed_at_{};
  std::map<std::pair<NodeId, NodeId>, int> cuts_;
  std::map<NodeId, Duration> in_write_;                // how long a node stays down after it crashed in a write
  std::set<std::pair<NodeId, std::uint64_t>> doomed_;  // nodes that may fail, with the number of the life
  std::set<NodeId> full_;                              // nodes with a full disk
  std::set<std::pair<NodeId, std::uint64_t>> stopping_;
  std::set<NodeId> given_up_;  // nodes with a permanent fault
  std::uint64_t crashes_ = 0;
  std::uint64_t voters_to_crash_ = 0;
  std::map<Fault, std::uint64_t> strikes_;
};

}  // namespace libraft::testkit
