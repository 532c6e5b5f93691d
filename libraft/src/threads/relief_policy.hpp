// ReliefPolicy: decides for each job of a lane whether waking another thread is worth its cost.
#pragma once

#include "threads/thread_pool.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>

namespace libraft::threads {

/// Predicts the length of a job from the previous jobs of its lane. A wrong prediction delays other work by at most
/// ThreadPool::Options::relief_delay_max.
///
/// A long job must not delay functions that already wait, but Asio does not tell whether there are any. So a long job
/// yields: it goes to the end of the queue. If it then runs next, no function was waiting.
class ReliefPolicy {
 public:
  /// A new job enters the queue of the pool.
  void on_scheduled(const ThreadPool::Activity& pool) {
    scheduled_at_ = pool.functions_run;
    yielded_at_.reset();
  }

  /// The job is about to run. Returns nullopt if it should yield first.
  [[nodiscard]] std::optional<Relief> choose(const ThreadPool::Activity& pool) {
    if (expected_ < kWakeUp) return Relief::after_delay;
    if (pool.active_threads > 1) return Relief::at_once;
    if (yielded_at_ && pool.functions_run == *yielded_at_ + 1) return Relief::on_input;
    if (pool.functions_run - scheduled_at_ > kFunctionsAheadMax) return Relief::at_once;
    yielded_at_ = pool.functions_run;
    return std::nullopt;
  }

  /// A long job is remembered for a while, because short and long ones may alternate.
  void on_finished(std::chrono::nanoseconds took) { expected_ = std::max(took, expected_ / 2); }

 private:
  /// About the time that a sleeping thread needs to start on a virtual machine.
  static constexpr std::chrono::microseconds kWakeUp{30};
  /// One round of a node queues fewer functions than this. With more, the pool is busy and needs another thread anyway.
  static constexpr std::uint64_t kFunctionsAheadMax = 8;

  std::chrono::nanoseconds expected_ = kWakeUp;
  std::uint64_t scheduled_at_ = 0;
  std::optional<std::uint64_t> yielded_at_;
};

}  // namespace libraft::threads
