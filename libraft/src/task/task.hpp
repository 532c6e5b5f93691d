// Task: a coroutine that may block on files, and waits for everything else without a thread. A Runner runs it.
//
// A task begins when it is awaited. So it takes an argument by reference only if the caller awaits it at once.
#pragma once

#include <coroutine>
#include <exception>
#include <optional>
#include <utility>

namespace libraft::task {

class Runner;

/// The result of a task or a future that only ends.
struct Done {};

struct PromiseBase {
  /// Resumes the caller, unless the task has ended without a suspension. Symmetric transfer would overflow the stack
  /// in a long loop, because g++ makes it a tail call only with optimisation.
  struct End {
    [[nodiscard]] static bool await_ready() noexcept { return false; }
    template <class Promise>
    static void await_suspend(std::coroutine_handle<Promise> self) noexcept {
      if (const std::coroutine_handle<> caller = self.promise().caller) caller.resume();
    }
    static void await_resume() noexcept {}
  };

  [[nodiscard]] static std::suspend_always initial_suspend() noexcept { return {}; }
  [[nodiscard]] static End final_suspend() noexcept { return {}; }
  void unhandled_exception() noexcept { thrown = std::current_exception(); }

  Runner* runner = nullptr;
  std::coroutine_handle<> caller;
  std::exception_ptr thrown;
};

/// Owns its coroutine. Destroying a suspended task runs the destructors of its variables, and nothing else.
template <class T>
class [[nodiscard]] Task {
 public:
  struct promise_type : PromiseBase {
    Task get_return_object() { return Task(std::coroutine_handle<promise_type>::from_promise(*this)); }
    void return_value(T given) { value.emplace(std::move(given)); }

    std::optional<T> value;
  };

  Task(Task&& other) noexcept : handle_(std::exchange(other.handle_, nullptr)) {}
  Task& operator=(Task&&) = delete;
  ~Task() {
    if (handle_) handle_.destroy();
  }

  [[nodiscard]] static bool await_ready() noexcept { return false; }
  template <class Promise>
  bool await_suspend(std::coroutine_handle<Promise> caller) {
    begin(*caller.promise().runner);
    if (!is_done()) handle_.promise().caller = caller;
    return !is_done();
  }
  /// Returns the result of a task that is done, or throws its exception.
  T await_resume() {
    if (handle_.promise().thrown) std::rethrow_exception(handle_.promise().thrown);
    return *std::move(handle_.promise().value);
  }

  /// Runs the task until it waits or ends.
  void begin(Runner& runner) {
    handle_.promise().runner = &runner;
    handle_.resume();
  }
  [[nodiscard]] bool is_done() const { return handle_.done(); }

 private:
  explicit Task(std::coroutine_handle<promise_type> handle) : handle_(handle) {}

  std::coroutine_handle<promise_type> handle_;
};

}  // namespace libraft::task
