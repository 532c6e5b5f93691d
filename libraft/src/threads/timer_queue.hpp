// TimerQueue: the timers of many actors, on one timer of the system.
//
// A deadline that moves into the future wakes no thread at its old time, and timers that end together share a wake-up.
#pragma once

#include "base/runtime.hpp"

#include <libraft/export.hpp>

#include <asio/any_io_executor.hpp>
#include <asio/steady_timer.hpp>

#include <cstdint>
#include <map>
#include <memory>

namespace libraft::threads {

/// Use it on its strand only. Any thread may let go of it while no timer is armed.
///
/// Invariant: a wait runs while a timer is armed, and ends no later than the first one.
class LIBRAFT_EXPORT TimerQueue : public std::enable_shared_from_this<TimerQueue> {
 public:
  /// It must not be armed when it is destroyed.
  class LIBRAFT_EXPORT Timer {
   public:
    /// Allocates its entry once, because a node arms its timer with nearly every message.
    Timer();
    Timer(const Timer&) = delete;
    Timer& operator=(const Timer&) = delete;

   private:
    friend TimerQueue;
    using Entries = std::multimap<TimePoint, Timer*>;

    Entries::node_type unused_;  // empty while the timer is armed
    Entries::iterator place_;
    Job* job_ = nullptr;
  };

  explicit TimerQueue(const asio::any_io_executor& strand) : system_timer_(strand) {}

  /// Replaces the deadline and the job of `timer`. The deadline is on the steady clock, or kNever.
  void arm(Timer& timer, TimePoint deadline, Job& job);
  void cancel(Timer& timer);

 private:
  void remove(Timer& timer);
  void wait();
  void on_wait_ended();

  asio::steady_timer system_timer_;
  Timer::Entries armed_;
  TimePoint wait_ends_ = kNever;
  std::uint64_t waits_ = 0;
};

}  // namespace libraft::threads
