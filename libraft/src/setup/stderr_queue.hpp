// StderrQueue: writes log lines to the standard error in a thread of its own.
#pragma once

#include "platform/condition.hpp"

#include <libraft/logger.hpp>

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

namespace libraft::setup {

struct LogLine {
  std::chrono::system_clock::time_point time;
  LogLevel level = LogLevel::info;
  std::string text;
};
/// Returns the bytes of a line, with its line feed.
using LineFormat = std::function<std::string(const LogLine&)>;

/// Thread-safe. Invariant: the thread writes without the lock, so a reader of the standard error never blocks add().
class StderrQueue {
 public:
  /// Returns the queue of this process, which lives as long as somebody holds it.
  [[nodiscard]] static std::shared_ptr<StderrQueue> shared();

  StderrQueue();
  ~StderrQueue();
  StderrQueue(const StderrQueue&) = delete;
  StderrQueue& operator=(const StderrQueue&) = delete;

  /// Drops the oldest line if too many wait.
  void add(LogLevel level, std::string_view text, const std::shared_ptr<const LineFormat>& format) noexcept;
  /// Waits for the lines that were added so far. Returns false if the standard error does not take them.
  bool flush();
  [[nodiscard]] std::uint64_t dropped() const noexcept { return state_->dropped; }

 private:
  struct Waiting {
    LogLine line;
    std::shared_ptr<const LineFormat> format;
  };
  /// The thread keeps it, because a write that never returns must not hold up the end of the program.
  struct State {
    void write_lines();

    std::atomic<std::uint64_t> dropped{0};
    std::mutex mutex;  // guards the members below
    std::condition_variable has_work;
    platform::Condition has_written;
    std::deque<Waiting> waiting;
    std::uint64_t added = 0;
    std::uint64_t finished = 0;                         // written or dropped
    std::chrono::steady_clock::time_point advanced_at;  // when a write last ended, or the queue left its rest
    bool is_ending = false;
  };

  void start_thread() noexcept;

  const std::shared_ptr<State> state_ = std::make_shared<State>();
  std::thread thread_;  // guarded by the mutex of state_
};

}  // namespace libraft::setup
