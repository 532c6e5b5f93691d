// Timed waits on the monotonic clock.
//
// Some builds of libstdc++ turn the timed waits of std::condition_variable into a time of the wall clock. If that clock
// is set back by an hour, they last an hour longer. So all timed waits of libraft are here.
#pragma once

#include <libraft/export.hpp>

#include <algorithm>
#include <chrono>
#include <future>
#include <mutex>
#include <thread>

#if !defined(_WIN32)
#include <pthread.h>
#endif

namespace libraft::platform {

/// Returns the time after `duration`. A duration beyond a century counts as a century, so that no clock overflows.
template <class Rep, class Period>
[[nodiscard]] std::chrono::steady_clock::time_point steady_deadline(std::chrono::duration<Rep, Period> duration) {
  using Clock = std::chrono::steady_clock;
  constexpr std::chrono::years kLongest{100};
  if (duration <= duration.zero()) return Clock::now();
  if (std::chrono::duration<double>(duration) >= kLongest) return Clock::now() + kLongest;
  return Clock::now() + std::chrono::ceil<Clock::duration>(duration);
}

/// A condition variable. Its timed waits have another name than those of the standard, so a search finds the latter.
class LIBRAFT_EXPORT Condition {
 public:
  using Lock = std::unique_lock<std::mutex>;
  using Deadline = std::chrono::steady_clock::time_point;

  Condition();
  ~Condition();
  Condition(const Condition&) = delete;
  Condition& operator=(const Condition&) = delete;

  void notify_one() noexcept;
  void notify_all() noexcept;

  /// May return without a notification.
  void wait(Lock& lock);
  template <class Predicate>
  void wait(Lock& lock, Predicate is_met) {
    while (!is_met()) wait(lock);
  }

  /// Returns false if `deadline` has passed. May return true without a notification.
  bool timed_wait(Lock& lock, Deadline deadline) {
    constexpr std::chrono::hours kStepMax{24};  // fits the time types of all systems
    const Deadline now = Deadline::clock::now();
    if (now >= deadline) return false;
    wait_at_most(lock, std::min<Deadline::duration>(deadline - now, kStepMax));
    return Deadline::clock::now() < deadline;
  }
  /// Returns the last result of `is_met`.
  template <class Predicate>
  bool timed_wait(Lock& lock, Deadline deadline, Predicate is_met) {
    while (!is_met()) {
      if (!timed_wait(lock, deadline)) return is_met();
    }
    return true;
  }
  /// The same two, for a duration.
  template <class Rep, class Period, class... Predicate>
  bool timed_wait(Lock& lock, std::chrono::duration<Rep, Period> duration, Predicate... is_met) {
    return timed_wait(lock, steady_deadline(duration), is_met...);
  }

 private:
  void wait_at_most(Lock& lock, std::chrono::nanoseconds duration);

#if defined(_WIN32)
  void* guard_ = nullptr;      // an SRWLOCK
  void* condition_ = nullptr;  // a CONDITION_VARIABLE
#else
  pthread_cond_t condition_{};
#endif
};

/// Waits for a std::future or std::shared_future. Returns false if it is not ready after `duration`.
template <class Future, class Rep, class Period>
[[nodiscard]] bool is_ready_within(const Future& future, std::chrono::duration<Rep, Period> duration) {
  const auto deadline = steady_deadline(duration);
#if defined(_GLIBCXX_HAVE_LINUX_FUTEX)  // which waits on CLOCK_MONOTONIC
  return future.wait_until(deadline) == std::future_status::ready;
#else
  while (future.wait_for(std::chrono::seconds(0)) != std::future_status::ready) {
    if (std::chrono::steady_clock::now() >= deadline) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  return true;
#endif
}

}  // namespace libraft::platform
