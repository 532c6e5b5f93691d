#include "host/group_log.hpp"

#include <fmt/format.h>

namespace libraft::hosting {
namespace {

LogLevel level_in_host(LogLevel level) {
  return level == LogLevel::info ? LogLevel::debug : level;
}

class LoggerOfGroup final : public Logger {
 public:
  LoggerOfGroup(std::shared_ptr<GroupLog> lines, GroupId group) : lines_(std::move(lines)), group_(group) {}

  [[nodiscard]] bool is_enabled(LogLevel level) const noexcept override { return lines_->is_enabled(level); }
  void log(LogLevel level, std::string_view line) noexcept override {
    try {
      lines_->log(group_, level, line, std::chrono::steady_clock::now());
    } catch (...) {  // a line that cannot be written must not stop the node
      return;
    }
  }

 private:
  const std::shared_ptr<GroupLog> lines_;
  const GroupId group_;
};

}  // namespace

std::shared_ptr<Logger> GroupLog::logger_of(GroupId group) {
  return std::make_shared<LoggerOfGroup>(shared_from_this(), group);
}

bool GroupLog::is_enabled(LogLevel level) const {
  return logger_->is_enabled(level_in_host(level));
}

void GroupLog::log(GroupId group, LogLevel level, std::string_view line, Time now) {
  if (!is_enabled(level)) return;
  std::uint64_t lines_before = 0;  // in the period that ends now
  std::uint64_t number = 0;
  if (level >= LogLevel::warning) {
    const std::lock_guard lock(mutex_);
    Period& period = level == LogLevel::error ? errors_ : warnings_;
    if (now >= period.end) lines_before = std::exchange(period, {now + kPeriod, 0}).lines;
    number = ++period.lines;
  }
  const char* const kind = level == LogLevel::error ? "errors" : "warnings";
  if (lines_before > kLinesMax) {
    logger_->log(level, fmt::format("{} {} of groups were left out", lines_before - kLinesMax, kind));
  }
  if (number <= kLinesMax) {
    logger_->log(level_in_host(level), group == GroupId{} ? fmt::format("the placement group: {}", line)
                                                          : fmt::format("group {}: {}", group.value, line));
  } else if (number == kLinesMax + 1) {
    logger_->log(level, fmt::format("further {} of groups are left out for up to {} s. See the unhealthy groups", kind,
                                    kPeriod.count()));
  }
}

}  // namespace libraft::hosting
