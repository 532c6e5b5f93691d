// LaneTimer: one deadline on a lane.
//
// A node moves its deadline with nearly every message, usually to a later time. Then the timer keeps its old wait and
// extends it when it ends, so moving the deadline costs only an assignment.
#pragma once

#include "base/runtime.hpp"

#include <asio/any_io_executor.hpp>
#include <asio/steady_timer.hpp>

#include <cstdint>
#include <memory>
#include <mutex>

namespace libraft::runtime {

/// std::chrono::steady_clock as the library's time.
[[nodiscard]] TimePoint steady_now() noexcept;

/// Use it on its lane only, except mute().
class LaneTimer : public std::enable_shared_from_this<LaneTimer> {
 public:
  explicit LaneTimer(const asio::any_io_executor& lane);

  /// Runs `job` once, at `deadline` or soon after. Replaces the deadline before; kNever removes it.
  void arm(TimePoint deadline, Job& job);
  /// After this call, no job runs.
  void close();
  /// Any thread. After this call, no job runs, but the executor has work until close().
  void mute();

 private:
  void wait();
  void on_wait_ended(std::uint64_t wait);

  asio::steady_timer timer_;
  Job* job_ = nullptr;
  TimePoint deadline_ = kNever;
  TimePoint wait_ends_ = kNever;  ///< kNever if the timer is not waiting
  std::uint64_t waits_ = 0;       ///< the number of the newest wait; older ones are ignored when they end
  std::mutex mutex_;              ///< held while the job runs
  bool is_muted_ = false;         ///< by mutex_
};

}  // namespace libraft::runtime
