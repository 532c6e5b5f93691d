// SimulatedClock: the monotonic clock of a machine. It has its own zero and speed, and may jump forward.
#pragma once

#include <libraft/types.hpp>

#include <algorithm>
#include <cstdint>

namespace libraft::testkit {

/// Converts the time of the simulation (true time) to the time that this clock shows (local time), and back.
class SimulatedClock {
 public:
  [[nodiscard]] TimePoint local(TimePoint now) const { return local_base_ + scaled(std::max(now, base_) - base_); }
  /// Returns the true time when the clock will show `deadline`, if its speed does not change.
  [[nodiscard]] TimePoint when(TimePoint deadline) const {
    if (deadline <= local_base_) return base_;
    const std::int64_t wanted = (deadline - local_base_).count();
    const std::int64_t rate = kMillion + drift_ppm_;
    return base_ + Duration(wanted / rate * kMillion + (wanted % rate * kMillion + rate - 1) / rate);
  }

  /// Makes the clock `ppm` parts per million too fast. A negative number, above -1000000, makes it too slow.
  void set_drift(TimePoint now, std::int32_t ppm) {
    local_base_ = local(now);
    base_ = std::max(base_, now);
    drift_ppm_ = ppm;
  }

  /// Moves the clock forward by `by`.
  void jump(TimePoint now, Duration by) {
    local_base_ = local(now) + by;
    base_ = std::max(base_, now);
  }

  /// Lets the clock stand still until the true time `until`.
  void stand_still(TimePoint now, TimePoint until) {
    local_base_ = local(now);
    base_ = until;
  }

 private:
  static constexpr std::int64_t kMillion = 1000000;

  /// Returns `span` at the speed of the clock, rounded down. Splits the calculation, so that a century does not
  /// overflow.
  [[nodiscard]] Duration scaled(Duration span) const {
    const std::int64_t rest = span.count() % kMillion * drift_ppm_;
    const std::int64_t rounded = (rest - (rest < 0 ? kMillion - 1 : 0)) / kMillion;
    return Duration(span.count() + span.count() / kMillion * drift_ppm_ + rounded);
  }

  TimePoint base_{};        // the true time when the speed last changed, the clock jumped, or it goes on
  TimePoint local_base_{};  // what the clock showed at base_
  std::int64_t drift_ppm_ = 0;
};

}  // namespace libraft::testkit
