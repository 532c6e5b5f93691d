// TimerThread: runs the timers that completion tokens such as asio::cancel_after make.
//
// A token cancels and destroys its timer where its handler runs, which can be after the end of the node. So the timer
// cannot belong to a context of the node.
#pragma once

#include "platform/fork.hpp"

#include <asio/io_context.hpp>

#include <memory>
#include <thread>

namespace libraft::runtime {

/// Thread-safe. Invariant: the context outlives the thread for as long as anybody has a pointer to it.
class TimerThread {
 public:
  /// Returns the one of this process. Throws std::system_error if a thread cannot be created.
  [[nodiscard]] static std::shared_ptr<TimerThread> shared();

  TimerThread();
  /// Passes on the waits that have ended, and destroys the others. Those belong to handlers that were destroyed without
  /// a call, and would later wake an executor that is gone.
  ~TimerThread();
  TimerThread(const TimerThread&) = delete;
  TimerThread& operator=(const TimerThread&) = delete;

  [[nodiscard]] std::shared_ptr<asio::io_context> context() const;
  /// Waits until each wait that was cancelled before has reached the executor of its handler.
  void flush() const;

 private:
  class Context;

  const std::shared_ptr<Context> context_;
  platform::ForkGuard fork_;
  std::thread thread_;
};

}  // namespace libraft::runtime
