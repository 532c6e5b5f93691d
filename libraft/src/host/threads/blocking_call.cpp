#include "host/threads/blocking_call.hpp"

#include "runtime/node_runtime.hpp"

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
  changed_.timed_wait(lock, platform::Condition::Deadline(deadline_.time_since_epoch()),
                      [this] { return !posted_.empty(); });
  Job* const job = posted_.empty() ? timer_ : posted_.front();
  posted_.empty() ? static_cast<void>(deadline_ = kNever) : posted_.pop_front();
  lock.unlock();
  job->run();
}

}  // namespace libraft::hosting
