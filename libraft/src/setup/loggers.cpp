// The loggers that write to the standard error.
#include <libraft/start_node.hpp>

#include "base/printable.hpp"
#include "platform/clock.hpp"
#include "platform/fork.hpp"
#include "platform/signals.hpp"
#include "setup/stderr_queue.hpp"

#include <fmt/format.h>

#include <array>
#include <chrono>
#include <cstdio>
#include <cstdlib>

namespace libraft {
namespace {

using setup::LogLine;

const char* name_of(LogLevel level) {
  constexpr std::array kLevelNames{"debug", "info", "warning", "error"};
  return kLevelNames[static_cast<std::size_t>(level)];
}

/// Returns the time of the line in a zone that is `offset` ahead of UTC.
std::string time_of(const LogLine& line, std::chrono::seconds offset) {
  const auto time = std::chrono::floor<std::chrono::milliseconds>(line.time + offset);
  const auto day = std::chrono::floor<std::chrono::days>(time);
  const std::chrono::year_month_day date(day);
  const std::chrono::hh_mm_ss clock(time - day);
  return fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}.{:03}", int{date.year()}, unsigned{date.month()},
                     unsigned{date.day()}, clock.hours().count(), clock.minutes().count(), clock.seconds().count(),
                     clock.subseconds().count());
}

std::string in_utc(const LogLine& line) {
  // A line can contain the texts of peers and exceptions, which must not forge other lines.
  return fmt::format("{}Z {} libraft: {}\n", time_of(line, {}), name_of(line.level), base::printable(line.text));
}

std::string in_local_time(const std::string& name, const LogLine& line) {
  const std::chrono::seconds offset = platform::utc_offset(std::chrono::floor<std::chrono::seconds>(line.time));
  const auto minutes = std::abs(offset.count()) / 60;
  return fmt::format("{}{}{:02}:{:02} {} {} {}\n", time_of(line, offset), offset.count() < 0 ? '-' : '+', minutes / 60,
                     minutes % 60, name_of(line.level), name, base::printable(line.text));
}

class StderrLogger final : public Logger {
 public:
  explicit StderrLogger(LogLevel level) : level_(level) {}

  [[nodiscard]] bool is_enabled(LogLevel level) const noexcept override { return level >= level_; }
  void log(LogLevel level, std::string_view line) noexcept override {
    try {
      const std::string text = in_utc({std::chrono::system_clock::now(), level, std::string(line)});
      const platform::PipeGuard guard;
      if (std::fwrite(text.data(), 1, text.size(), stderr) != text.size()) ++dropped_;
    } catch (...) {  // a line that cannot be written must not stop the node
      ++dropped_;
    }
  }
  [[nodiscard]] std::uint64_t lines_dropped() const noexcept override { return dropped_; }

 private:
  const LogLevel level_;
  std::atomic<std::uint64_t> dropped_{0};
};

class BackgroundLogger final : public Logger {
 public:
  BackgroundLogger(setup::LineFormat format, LogLevel level)
      : format_(std::make_shared<const setup::LineFormat>(std::move(format))), level_(level) {}
  ~BackgroundLogger() override {
    if (!queue_.is_inherited()) queue_.get().flush();
  }

  [[nodiscard]] bool is_enabled(LogLevel level) const noexcept override { return level >= level_; }
  void log(LogLevel level, std::string_view line) noexcept override {
    try {
      if (is_enabled(level)) queue_.get().add(level, line, format_);
    } catch (...) {  // NOLINT(bugprone-empty-catch): a child of fork() has no memory for its queue
    }
  }
  [[nodiscard]] std::uint64_t lines_dropped() const noexcept override {
    return queue_.is_inherited() ? 0 : queue_.get().dropped();
  }

 private:
  const platform::PerProcess<setup::StderrQueue> queue_{&setup::StderrQueue::shared};
  const std::shared_ptr<const setup::LineFormat> format_;
  const LogLevel level_;
};

}  // namespace

std::shared_ptr<Logger> default_logger(LogLevel level) {
  return std::make_shared<BackgroundLogger>(in_utc, level);
}

std::shared_ptr<Logger> stderr_logger(LogLevel level) {
  return std::make_shared<StderrLogger>(level);
}

// NOLINTNEXTLINE(performance-unnecessary-value-param): the signature is released
std::shared_ptr<Logger> background_logger(std::string name, LogLevel level) {
  platform::load_time_zone();
  return std::make_shared<BackgroundLogger>(std::bind_front(in_local_time, base::printable(name)), level);
}

}  // namespace libraft
