// Runs a task in the calling thread. Each blocking call of a host is such a wrapper.
#pragma once

#include "base/runtime.hpp"
#include "task/runner.hpp"
#include "threads/thread_pool.hpp"

#include <libraft/result.hpp>
#include "base/expected.hpp"
#include "platform/condition.hpp"

#include <deque>
#include <exception>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

namespace libraft::hosting {

/// A runtime whose lanes all run in the thread that calls run_next().
class CallerRuntime final : public Runtime {
 public:
  [[nodiscard]] TimePoint now() const noexcept override;
  void post(Job& job) override;
  void submit(Lane /*lane*/, Job& job) override { submitted_ = &job; }
  void arm(TimePoint deadline, Job& job) override;

  /// Waits for a job, and runs it.
  void run_next();

 private:
  std::mutex mutex_;
  platform::Condition changed_;
  std::deque<Job*> posted_;   // by mutex_
  Job* submitted_ = nullptr;  // a Runner submits one at a time
  TimePoint deadline_ = kNever;
  Job* timer_ = nullptr;
};

/// Returns the result of the task, or throws its exception.
template <class T>
[[nodiscard]] T wait_for(task::Task<T> task) {
  const threads::ThreadPool::Blocking blocking;
  CallerRuntime runtime;
  task::Runner runner(runtime);
  std::optional<T> value;
  std::exception_ptr thrown;
  runner.spawn(
      std::move(task), [&value](T result) { value.emplace(std::move(result)); },
      [&thrown] { thrown = std::current_exception(); });
  while (!value && !thrown) runtime.run_next();
  if (thrown) std::rethrow_exception(thrown);
  return *std::move(value);
}

/// Returns the result for a public function, and fills in its `reason`.
template <class T>
[[nodiscard]] Result<T> result_of(Expected<T> outcome, std::string* reason) {
  if (reason != nullptr) *reason = outcome ? std::string() : outcome.error().reason;
  return outcome;
}

}  // namespace libraft::hosting
