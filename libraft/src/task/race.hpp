// Lets somebody else end the wait for a task.
#pragma once

#include "task/future.hpp"

#include <coroutine>
#include <exception>
#include <utility>

namespace libraft::task {

/// Awaiting it begins `task` on the same runner, without waiting for it.
struct Begin {
  [[nodiscard]] static bool await_ready() noexcept { return false; }
  template <class Promise>
  bool await_suspend(std::coroutine_handle<Promise> caller) {
    task.begin(*caller.promise().runner);
    return false;
  }
  static void await_resume() noexcept {}

  Task<Done>& task;
};

/// Returns the result of `task`, unless `end` gets a value first. That destroys the task where it waits.
template <class T>
Task<T> race(Task<T> task, Future<T> end) {
  const auto pass_on = [](Task<T>& from, const Future<T>& to, std::exception_ptr& caught) -> Task<Done> {
    try {
      to.set(co_await from);
    } catch (...) {
      caught = std::current_exception();
      to.set({});
    }
    co_return Done();
  };
  std::exception_ptr thrown;
  Task<Done> running = pass_on(task, end, thrown);
  co_await Begin{running};
  T result = co_await end.get();
  if (thrown) std::rethrow_exception(thrown);
  co_return result;
}

}  // namespace libraft::task
