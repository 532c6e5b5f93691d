// Runner: runs tasks on the apply lane of a Runtime, one step at a time.
#pragma once

#include "base/runtime.hpp"
#include "task/task.hpp"

#include <libraft/export.hpp>

#include <coroutine>
#include <exception>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

namespace libraft::task {

/// Invariant: while a task is ready, a turn is posted or the steps run. Any thread may call spawn().
class LIBRAFT_EXPORT Runner {
  struct Shared;

 public:
  /// A task that waits. Whoever holds it may wake the task, also after the task or the runner has ended.
  class LIBRAFT_EXPORT Waiter : public std::enable_shared_from_this<Waiter> {
   public:
    Waiter(std::shared_ptr<Shared> runner, std::coroutine_handle<> task) : runner_(std::move(runner)), task_(task) {}

    /// Any thread. Only the first call counts.
    void wake();
    /// On the apply lane. The task no longer waits.
    void cancel();

   private:
    friend Runner;
    const std::shared_ptr<Shared> runner_;
    std::coroutine_handle<> task_;  // null once it has been resumed
    TimePoint deadline_ = kNever;
  };

  explicit Runner(Runtime& runtime);
  /// Destroys the tasks that have not ended. Let the runtime run dry first.
  ~Runner();
  Runner(const Runner&) = delete;
  Runner& operator=(const Runner&) = delete;

  /// Runs `task`, and then calls `done` with its result. If it throws, calls `failed` instead, within the handler of
  /// the exception.
  template <class T, class OnDone, class OnThrown>
  void spawn(Task<T> task, OnDone done, OnThrown failed) {
    add(pass_on(std::move(task), std::move(done), std::move(failed)));
  }
  /// In a task. The waiter also wakes after `timeout`.
  [[nodiscard]] std::shared_ptr<Waiter> suspend(std::coroutine_handle<> task, Duration timeout);

 private:
  struct TurnJob final : Job {
    explicit TurnJob(Runner& owner) : runner(owner) {}
    void run() noexcept override { runner.turn(this); }
    Runner& runner;
  };
  struct StepsJob final : Job {
    explicit StepsJob(Runner& owner) : runner(owner) {}
    void run() noexcept override { runner.run_steps(); }
    void done() noexcept override { runner.turn(this); }
    Runner& runner;
  };

  template <class T, class OnDone, class OnThrown>
  static Task<Done> pass_on(Task<T> task, OnDone done, OnThrown failed) {
    try {
      done(co_await task);
    } catch (...) {
      failed();
    }
    co_return Done{};
  }
  void add(Task<Done> task);
  void turn(const Job* cause) noexcept;
  void run_steps() noexcept;

  TurnJob posted_job_{*this};
  TurnJob timer_job_{*this};
  StepsJob steps_job_{*this};
  const std::shared_ptr<Shared> shared_;
  bool is_stepping_ = false;     // on the protocol lane
  std::list<Task<Done>> tasks_;  // on the apply lane
};

}  // namespace libraft::task
