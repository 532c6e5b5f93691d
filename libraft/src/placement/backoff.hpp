// Backoff: the one rule by which the placement repeats what has failed.
#pragma once

#include <libraft/types.hpp>

#include <algorithm>

namespace libraft::placement {

/// The first attempt is free. The pause after it doubles with each further one, up to `longest`.
class Backoff {
 public:
  Backoff(Duration first, Duration longest) : first_(first), longest_(longest) {}

  /// Returns true if an attempt is due, and counts it.
  [[nodiscard]] bool try_now(TimePoint now) {
    if (now < due_at_) return false;
    pause_ = std::min(std::max(2 * pause_, first_), longest_);
    due_at_ = now + pause_;
    return true;
  }
  /// The goal is reached.
  void reset() { *this = {first_, longest_}; }
  [[nodiscard]] TimePoint due_at() const { return due_at_; }

 private:
  Duration first_;
  Duration longest_;
  Duration pause_ = {};
  TimePoint due_at_ = TimePoint::min();
};

}  // namespace libraft::placement
