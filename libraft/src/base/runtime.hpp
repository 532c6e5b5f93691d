// Runtime: the clock, the timer and the lanes of a node. The library implements it with Asio. The testkit
// implements it with a simulated clock.
#pragma once

#include <libraft/types.hpp>

#include <chrono>
#include <cstddef>

namespace libraft {

/// The lanes for work that may block. Jobs on one lane run in order and never overlap. Lanes run in parallel.
enum class Lane {
  storage,     ///< writes the log
  reads,       ///< reads old entries, and snapshots for followers
  apply,       ///< runs the state machine
  background,  ///< saves and receives snapshots
};
/// The number of lanes, without the protocol lane.
inline constexpr std::size_t kLaneCount = static_cast<std::size_t>(Lane::background) + 1;

/// A piece of work. You can use the same job again and again.
struct Job {
  /// Does the work, on the lane.
  virtual void run() noexcept = 0;
  /// Runs on the protocol lane after run(), if the job was passed to Runtime::submit.
  virtual void done() noexcept {}

 protected:
  ~Job() = default;
};

/// A Job that calls a member function. `kOnException` runs in the catch block if that throws.
template <class Owner, void (Owner::*kFunction)(), void (Owner::*kOnException)()>
struct MemberJob final : Job {
  explicit MemberJob(Owner& object) : owner(object) {}
  void run() noexcept override {
    try {
      (owner.*kFunction)();
    } catch (...) {
      (owner.*kOnException)();
    }
  }
  Owner& owner;
};

/// The clock, the timer and the lanes of one node.
struct Runtime {
  virtual ~Runtime() = default;

  /// Returns the monotonic time. Any thread may call it.
  [[nodiscard]] virtual TimePoint now() const noexcept = 0;
  /// Calls `job.run()` on the protocol lane, but never inside this call. Any thread may call it. Do not post the same
  /// job again before its run() has begun.
  virtual void post(Job& job) = 0;
  /// Calls `job.run()` on `lane` and then `job.done()` on the protocol lane. Only the protocol lane may call this
  /// function. Do not submit the same job again before its done() has begun.
  virtual void submit(Lane lane, Job& job) = 0;
  /// Calls `job.run()` on the protocol lane at `deadline`, or soon after it. Only the protocol lane may call this
  /// function.
  ///
  /// There is one timer, so a call replaces the previous deadline. kNever stops the timer.
  virtual void arm(TimePoint deadline, Job& job) = 0;
  /// Returns a monotonic time that, unlike now(), also passes while the machine is suspended. ReadOptions::max_age
  /// and the time of commands depend on it. Only the protocol lane may call this function.
  [[nodiscard]] virtual TimePoint boot_time() const noexcept { return now(); }
  /// Returns the time for NodeOptions::stamps_commands. It may go back. Only the protocol lane may call this function.
  [[nodiscard]] virtual WallTime wall_time() const noexcept {
    return std::chrono::floor<WallTime::duration>(std::chrono::system_clock::now());
  }
};

}  // namespace libraft
