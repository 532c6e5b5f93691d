// CoreClock: the time that the core sees. It stands still while the node sleeps.
#pragma once

#include "node/request.hpp"

#include <libraft/runtime.hpp>
#include <libraft/types.hpp>

#include <algorithm>
#include <optional>

namespace libraft::node {

/// Invariant: the time never goes back. Safety depends on no clock, so it may stop and jump.
class CoreClock {
 public:
  explicit CoreClock(const Runtime& runtime) : runtime_(runtime) {}

  [[nodiscard]] TimePoint now() const { return at(runtime_.now()); }
  /// Returns what this clock shows at the time `real` of the runtime.
  [[nodiscard]] TimePoint at(TimePoint real) const { return stopped_at_.value_or(real) - lag_; }
  /// Returns the time of the runtime at which this clock reaches `time`, or kNever while it is stopped.
  [[nodiscard]] TimePoint when(TimePoint time) const {
    if (stopped_at_ || time == kNever) return kNever;
    return lag_ > Duration::zero() ? deadline_after(time, lag_) : time + lag_;
  }

  [[nodiscard]] bool is_stopped() const { return stopped_at_.has_value(); }
  void stop() { stopped_at_ = runtime_.now(); }
  /// Goes on as if the pause had lasted at most `counted`.
  void resume(Duration counted) {
    if (stopped_at_) lag_ += std::max(runtime_.now() - *stopped_at_ - counted, Duration::zero());
    stopped_at_.reset();
  }
  void skip_to(TimePoint time) { lag_ -= std::max(time - now(), Duration::zero()); }

 private:
  const Runtime& runtime_;
  Duration lag_{};
  std::optional<TimePoint> stopped_at_;
};

}  // namespace libraft::node
