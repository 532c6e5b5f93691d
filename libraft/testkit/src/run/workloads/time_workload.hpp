// TimeWorkload: sets the wall clocks of the machines forward and back, those of a minority by years. In some runs, it
// turns the stamps on while the cluster serves. SessionCheck compares the times with the log.
//
//   iU7   if the nodes stamp commands, each command has a time, which some wall clock has reached
//   iU11  a stamp is not ahead of the clocks of a majority of the voters. In a healed cluster, it keeps up with them,
//         also if they have stepped while the group slept.
#pragma once

#include "run/workloads/workload.hpp"

#include <map>
#include <optional>
#include <set>
#include <vector>

namespace libraft::testkit {

/// Lets all nodes stamp commands, if the service wants that in this run.
[[nodiscard]] Settings with_stamps(Settings settings, const Service& service);

class TimeWorkload final : public Workload {
 public:
  /// If the service allows it, some runs have no stamps at first.
  explicit TimeWorkload(Cluster& cluster);

  void adjust(NodeOptions& options) const override { options.stamps_commands = has_option_; }
  void begin() override;
  void stop() override;
  /// Gives the option to all later starts. Returns the nodes that need a restart.
  [[nodiscard]] std::vector<NodeId> turn_stamps_on();
  /// From `from` on, the cluster is healed, so the stamps must keep up with the clocks. kNever ends that.
  void demand_pace(TimePoint from);
  /// Sets all clocks forward at once, as after the correction of a time server.
  void step_all_clocks();

  void on_time(TimePoint now) override {
    if (now - read_at_ >= std::chrono::milliseconds(5)) read_clocks();
  }
  void on_started(NodeId node, std::uint64_t) override { clocks_[node].stamps = has_option_; }
  void on_core_step(NodeId node, const node::CoreStep& step) override;
  void on_batch(NodeId node, const ApplyBatch& batch) override;

 private:
  using Micros = WallTime::duration;

  /// All values are distances from the time of the simulation.
  struct Clock {
    Micros set_by{};                 ///< this workload
    std::optional<Micros> own;       ///< what skew, drift and jumps add
    Micros highest = Micros::min();  ///< of the sum of the two
    bool stamps = false;             ///< its node has started with the option
  };

  void set_clocks();
  void set_clock(NodeId node);
  void read_clocks();
  void judge_stamp(NodeId leader, WallTime stamp, const Configuration& members);
  [[nodiscard]] Micros distance_of(WallTime time) const;

  std::map<NodeId, Clock> clocks_;
  std::set<NodeId> far_off_;  // a minority, whose clocks can be years wrong
  bool has_option_ = true;
  TimePoint option_at_;
  std::optional<LogIndex> timed_after_;  // all later commands have a time
  TimePoint read_at_;

  WallTime shown_;    // the latest time of any clock so far
  WallTime applied_;  // the latest time of any command

  std::map<LogId, Configuration> configurations_;  // that leaders have had
  Micros gained_{};                                // by all monotonic clocks, through drift and jumps
  Micros strayed_{};                               // the same in both directions, since the faults have ended
  Term term_;
  TimePoint led_since_;  // in that term
  TimePoint paced_from_ = kNever;
};

}  // namespace libraft::testkit
