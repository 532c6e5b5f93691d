// What a task waits for: a value from any thread, a change, or the time.
#pragma once

#include "task/runner.hpp"

#include <libraft/detail/completion.hpp>
#include <libraft/error.hpp>

#include <coroutine>
#include <memory>
#include <mutex>
#include <optional>
#include <system_error>
#include <utility>
#include <vector>

namespace libraft::task {

/// A value that arrives once. Copies share it, and any number of tasks may wait for it. Thread-safe.
template <class T>
class Future {
  struct State {
    std::mutex mutex;
    std::optional<T> value;
    std::vector<std::weak_ptr<Runner::Waiter>> waiters;
  };

 public:
  /// Awaiting it gives the value, or nullopt after the timeout.
  class Wait {
   public:
    Wait(std::shared_ptr<State> state, Duration timeout) : state_(std::move(state)), timeout_(timeout) {}
    Wait(Wait&&) noexcept = default;
    Wait& operator=(Wait&&) = delete;
    ~Wait() {
      if (waiter_) waiter_->cancel();
    }

    [[nodiscard]] static bool await_ready() noexcept { return false; }
    template <class Promise>
    bool await_suspend(std::coroutine_handle<Promise> task) {
      const std::lock_guard lock(state_->mutex);
      if (state_->value) return false;
      std::erase_if(state_->waiters, [](const auto& waiter) { return waiter.expired(); });
      state_->waiters.push_back(waiter_ = task.promise().runner->suspend(task, timeout_));
      return true;
    }
    std::optional<T> await_resume() {
      const std::lock_guard lock(state_->mutex);
      return state_->value;
    }

   private:
    std::shared_ptr<State> state_;
    Duration timeout_;
    std::shared_ptr<Runner::Waiter> waiter_;
  };

  /// Only the first call counts.
  void set(T value) const {
    const std::lock_guard lock(state_->mutex);
    if (state_->value) return;
    state_->value.emplace(std::move(value));
    for (const auto& each : std::exchange(state_->waiters, {})) {
      if (const auto waiter = each.lock()) waiter->wake();
    }
  }
  [[nodiscard]] Wait within(Duration timeout) const { return {state_, timeout}; }
  /// Waits without a limit.
  [[nodiscard]] Task<T> get() const { return value_of(*this); }

 private:
  static Task<T> value_of(Future future) { co_return *co_await future.within(Duration::max()); }

  std::shared_ptr<State> state_ = std::make_shared<State>();
};

/// Returns a completion for a request of a node, which passes its error on and drops its other results.
template <class... Results>
[[nodiscard]] detail::Completion<std::error_code, Results...> completion_of(const Future<std::error_code>& future) {
  struct Setter {
    explicit Setter(Future<std::error_code> of) : future(std::move(of)) {}
    Setter(const Setter&) = delete;
    Setter& operator=(const Setter&) = delete;
    ~Setter() { future.set(errc::interrupted); }  // a node that ends may destroy its requests
    const Future<std::error_code> future;
  };
  return detail::make_completion<std::error_code, Results...>(
      [setter = std::make_unique<Setter>(future)](std::error_code error, auto&&...) { setter->future.set(error); });
}

/// Takes the place of a condition variable. Call next() before you look at the state, and then await it. Thread-safe.
class Signal {
 public:
  [[nodiscard]] Future<Done> next() {
    const std::lock_guard lock(mutex_);
    if (!next_) next_.emplace();
    return *next_;
  }
  void notify() {
    const std::lock_guard lock(mutex_);
    if (const auto waited_for = std::exchange(next_, std::nullopt)) waited_for->set({});
  }
  /// Calls `holds` now and after each notification, until it returns true.
  template <class Test>
  [[nodiscard]] Task<Done> until(Test holds) {
    for (Future<Done> changed = next(); !holds(); changed = next()) co_await changed.get();
    co_return Done{};
  }

 private:
  std::mutex mutex_;
  std::optional<Future<Done>> next_;
};

[[nodiscard]] inline Future<Done>::Wait pause_for(Duration time) {
  return Future<Done>().within(time);
}

}  // namespace libraft::task
