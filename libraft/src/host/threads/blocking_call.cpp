#include "host/threads/blocking_call.hpp"

#include "runtime/lane_timer.hpp"

#include <algorithm>
#include <chrono>

namespace libraft::hosting {

TimePoint CallerRuntime::now() const noexcept {
  return runtime::steady_now();
}

void CallerRuntime::post(Job& job) {
  const std::lock_guard lock(mutex_);
  posted_.push_back(&job);
  changed_.notify_one();
}

void CallerRuntime::arm(TimePoint deadline, Job& job) {
  deadline_ = deadline;
  timer_ = &job;
}

void CallerRuntime::run_next() {
  if (Job* const job = std::exchange(submitted_, nullptr)) {
    job->run();
    return job->done();
  }
  std::unique_lock lock(mutex_);
  // A condition variable adds the time to its clock, which must not overflow.
  while (posted_.empty() && now() < deadline_)
    changed_.wait_for(lock, std::min<Duration>(deadline_ - now(), std::chrono::hours(1)));
  Job* const job = posted_.empty() ? timer_ : posted_.front();
  posted_.empty() ? static_cast<void>(deadline_ = kNever) : posted_.pop_front();
  lock.unlock();
  job->run();
}

}  // namespace libraft::hosting
