// MajorityClock: the time with which a leader stamps commands (Ongaro's thesis, §6.3). See decision 67.
//
// The time runs on the monotonic clock of the leader, and stays between two limits: a quorum of the wall clocks has
// reached the lower one, and a quorum has not passed the upper one. Each quorum contains a right clock if only a
// minority is wrong, as in the fault-tolerant averages of Lundelius and Lynch (1984). With all readings of an odd
// number of voters, both limits are the median. If the readings decide nothing, the limits are far apart, and the time
// keeps its pace.
//
// Only recent readings set the time. While a group is quiescent, any clock may be stepped.
#pragma once

#include <libraft/configuration.hpp>
#include <libraft/export.hpp>
#include <libraft/types.hpp>

#include <chrono>
#include <optional>
#include <vector>

namespace libraft::protocol {

/// What the clocks of this node show at one moment.
struct Clocks {
  WallTime wall;
  TimePoint boot;     ///< Runtime::boot_time()
  WallTime commands;  ///< the time of the last applied command
};

/// Belongs to one term of one leader. Invariant: the time is never later than all clocks have shown.
class LIBRAFT_EXPORT MajorityClock {
 public:
  /// A clock that is further from the others is off. It is far more than the error of NTP.
  static constexpr std::chrono::seconds kErrorMax{2};

  explicit MajorityClock(NodeId self) : self_(self) {}

  /// An answer of `member` with the time `shown` has arrived.
  void note(NodeId member, WallTime shown, const Clocks& clocks, Duration round_trip);
  /// Drops what a member has shown. Returns false if there was nothing.
  bool forget(NodeId member);
  /// Drops the readings from before a step of the own clock, because the others may have been stepped too. Returns
  /// false if there were none.
  bool forget_before_step(const Clocks& clocks);
  /// Moves the time within its limits. It runs while a quorum has readings of at most `age_max`. If these disagree at
  /// first, it waits up to `patience` for the other voters, so that a clock does not decide merely by answering first.
  void adjust(const Configuration& members, const Clocks& clocks, Duration age_max, Duration patience);

  /// Returns nullopt while the time does not run. New readings end that.
  [[nodiscard]] std::optional<WallTime> time(const Configuration& members, const Clocks& clocks,
                                             Duration age_max) const;
  /// Returns how far the clock of `member` is ahead of the lower limit, or behind the upper one or the commands. It is
  /// zero within kErrorMax, or half of that if the clock `was_off`. Returns nullopt if readings are missing.
  [[nodiscard]] std::optional<std::chrono::seconds> error_of(NodeId member, const Configuration& members,
                                                             const Clocks& clocks, bool was_off) const;

 private:
  struct Reading {
    NodeId member;
    WallTime shown;
    WallTime own;  ///< what the wall clock of this node showed at `boot`
    TimePoint boot = {};
    Duration round_trip = {};

    [[nodiscard]] bool precedes_step(const Clocks& clocks) const;
  };
  struct Limits {
    WallTime lower;
    WallTime upper;
  };

  [[nodiscard]] std::optional<WallTime> estimate(NodeId member, const Clocks& clocks, Duration age_max) const;
  [[nodiscard]] std::optional<Limits> limits(const Configuration& members, const Clocks& clocks,
                                             Duration age_max) const;

  NodeId self_;
  std::vector<Reading> readings_;
  std::optional<WallTime> at_boot_;  // the time when Clocks::boot was zero
  TimePoint has_quorum_since_ = kNever;
  bool is_running_ = false;
};

}  // namespace libraft::protocol
