#include "setup/stderr_queue.hpp"

#include "platform/files.hpp"
#include "platform/process.hpp"
#include "platform/signals.hpp"

#include <fmt/format.h>

#include <utility>

namespace libraft::setup {
namespace {

/// About a megabyte, and more than a node logs in hours.
constexpr std::size_t kLinesWaitingMax = 8192;
/// A reader that has taken no line for this long counts as stalled.
constexpr std::chrono::seconds kReaderPatience{1};

/// Returns false if the line is lost.
bool write_to_stderr(const LogLine& line, const LineFormat& format) noexcept try {
  return platform::write_to_stderr(format(line));
} catch (...) {
  return false;
}

bool report_dropped(std::uint64_t count, const LogLine& next, const LineFormat& format) noexcept try {
  const char* const why = "log lines were dropped, because the standard error did not take them";
  return write_to_stderr({next.time, LogLevel::warning, fmt::format("{} {}", count, why)}, format);
} catch (...) {
  return false;
}

}  // namespace

std::shared_ptr<StderrQueue> StderrQueue::shared() {
  static std::mutex mutex;
  static std::weak_ptr<StderrQueue> known;
  static std::uint64_t process = 0;  // a child of fork() does not have the thread
  const std::lock_guard lock(mutex);
  std::shared_ptr<StderrQueue> queue = known.lock();
  if (!queue || process != platform::process_id()) {
    known = queue = std::make_shared<StderrQueue>();
    process = platform::process_id();
  }
  return queue;
}

StderrQueue::StderrQueue() {
  start_thread();
}

StderrQueue::~StderrQueue() {
  const bool is_idle = flush();
  {
    const std::lock_guard lock(state_->mutex);
    state_->is_ending = true;
  }
  state_->has_work.notify_one();
  if (thread_.joinable()) is_idle ? thread_.join() : thread_.detach();
}

void StderrQueue::start_thread() noexcept {
  try {
    thread_ = platform::thread_without_signals([state = state_] { state->write_lines(); });
  } catch (...) {  // NOLINT(bugprone-empty-catch): the lines wait, and the next one tries again
  }
}

void StderrQueue::add(LogLevel level, std::string_view text, const std::shared_ptr<const LineFormat>& format) noexcept {
  State& state = *state_;
  try {
    Waiting added{{std::chrono::system_clock::now(), level, std::string(text)}, format};
    const std::lock_guard lock(state.mutex);
    state.waiting.push_back(std::move(added));
    if (state.added++ == state.finished) state.advanced_at = std::chrono::steady_clock::now();
    if (state.waiting.size() > kLinesWaitingMax) {
      state.waiting.pop_front();
      ++state.finished;
      ++state.dropped;
    }
    if (!thread_.joinable()) start_thread();
  } catch (...) {  // a line that cannot be written must not stop the node
    ++state.dropped;
  }
  state.has_work.notify_one();
}

bool StderrQueue::flush() {
  State& state = *state_;
  std::unique_lock lock(state.mutex);
  for (const std::uint64_t last = state.added; state.finished < last;) {
    const auto deadline = state.advanced_at + kReaderPatience;
    if (std::chrono::steady_clock::now() >= deadline) return false;
    state.has_written.timed_wait(lock, deadline);
  }
  return true;
}

void StderrQueue::State::write_lines() {
  std::uint64_t reported = 0;
  std::unique_lock lock(mutex);
  while (true) {
    has_work.wait(lock, [this] { return is_ending || !waiting.empty(); });
    if (waiting.empty()) return;
    const Waiting next = std::move(waiting.front());
    waiting.pop_front();
    const std::uint64_t unreported = dropped - reported;
    lock.unlock();
    if (unreported != 0 && report_dropped(unreported, next.line, *next.format)) reported += unreported;
    if (!write_to_stderr(next.line, *next.format)) ++dropped;
    lock.lock();
    ++finished;
    advanced_at = std::chrono::steady_clock::now();
    has_written.notify_all();
  }
}

}  // namespace libraft::setup
