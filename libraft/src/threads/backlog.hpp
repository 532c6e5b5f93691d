// Backlog: how long groups wait for their worker at the moment.
//
// While they wait long, the processor is the limit. Larger batches then shorten the queue by more than they wait.
#pragma once

#include <atomic>
#include <chrono>

namespace libraft::threads {

/// Thread-safe. The two numbers need not belong together, because they only tune batches.
class Backlog {
 public:
  using Clock = std::chrono::steady_clock;

  /// A group that was queued at `since` runs at `now`.
  void note(Clock::time_point since, Clock::time_point now) {
    waited_.store(now - since, std::memory_order_relaxed);
    ends_at_.store(now + (now - since), std::memory_order_relaxed);
  }

  /// Returns the last wait, or zero if as much time has passed since.
  [[nodiscard]] Clock::duration at(Clock::time_point now) const {
    const bool is_current = now < ends_at_.load(std::memory_order_relaxed);
    return is_current ? waited_.load(std::memory_order_relaxed) : Clock::duration::zero();
  }

 private:
  std::atomic<Clock::duration> waited_{};
  std::atomic<Clock::time_point> ends_at_{Clock::time_point::min()};
};

}  // namespace libraft::threads
