// Signals, and their counterparts on Windows.
#pragma once

#include <libraft/export.hpp>

#include <functional>
#include <thread>

namespace libraft::platform {

/// While a guard lives, a write of its thread to a closed pipe or connection fails instead of raising SIGPIPE.
/// cpp-httplib and stdio need that. The handlers and the other threads of the process stay as they are, except on
/// macOS, which sends the signal to any thread. There the process ignores it from now on, unless it has a handler.
class LIBRAFT_EXPORT PipeGuard {
 public:
  PipeGuard();
  ~PipeGuard();
  PipeGuard(const PipeGuard&) = delete;
  PipeGuard& operator=(const PipeGuard&) = delete;

 private:
  [[maybe_unused]] bool was_blocked_ = false;
};

/// Starts a thread that takes no signal which the program waits for. Its writes raise no SIGPIPE.
[[nodiscard]] std::thread thread_without_signals(std::function<void()> work);

/// Keeps SIGTERM and SIGINT, or the control events of a console, for wait_for_stop_signal().
void hold_stop_signals();
/// Leaves them to the handlers of std::signal().
void release_stop_signals();
void wait_for_stop_signal();
/// Ends the present or next wait_for_stop_signal() of `waiter`.
void end_wait_for_stop_signal(std::thread& waiter);

/// Has `on_crash` called in a thread that crashes, before the process ends as it otherwise would. Null undoes that.
/// The function must not allocate.
LIBRAFT_EXPORT void set_crash_handler(void (*on_crash)());

}  // namespace libraft::platform
