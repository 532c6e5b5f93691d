// TaskGroup: the tasks of a host that no caller waits for.
#pragma once

#include "task/future.hpp"

#include <cstddef>
#include <mutex>
#include <utility>

namespace libraft::task {

/// Thread-safe.
class TaskGroup {
 public:
  explicit TaskGroup(Runtime& runtime) : runner_(runtime) {}

  /// See Runner::spawn(). After join(), it drops the task and returns false.
  template <class T, class OnDone, class OnThrown>
  bool spawn(Task<T> task, OnDone done, OnThrown failed) {
    const std::lock_guard lock(mutex_);
    if (is_closed_) return false;
    auto on_done = [this, done = std::move(done)](T result) mutable {
      done(std::move(result));
      end_one();
    };
    auto on_thrown = [this, failed = std::move(failed)]() mutable {
      failed();
      end_one();
    };
    runner_.spawn(std::move(task), std::move(on_done), std::move(on_thrown));
    ++running_;
    return true;
  }
  /// Refuses further tasks, and waits for the others.
  [[nodiscard]] Task<Done> join() {
    const std::lock_guard lock(mutex_);
    is_closed_ = true;
    if (running_ == 0) ended_.set({});
    return ended_.get();
  }

 private:
  void end_one() {
    const std::lock_guard lock(mutex_);
    if (--running_ == 0 && is_closed_) ended_.set({});
  }

  std::mutex mutex_;
  std::size_t running_ = 0;  // by mutex_
  bool is_closed_ = false;   // by mutex_
  const Future<Done> ended_;
  Runner runner_;
};

}  // namespace libraft::task
