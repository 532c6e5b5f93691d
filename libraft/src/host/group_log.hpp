// GroupLog: passes the log lines of all groups to the logger of their host, without flooding it.
#pragma once

#include <libraft/logger.hpp>
#include <libraft/types.hpp>

#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string_view>
#include <utility>

namespace libraft::hosting {

/// A dead peer makes thousands of groups say the same. So their level `info` becomes `debug`, and only kLinesMax
/// warnings and as many errors pass in each period. Thread-safe.
class GroupLog : public std::enable_shared_from_this<GroupLog> {
 public:
  using Time = std::chrono::steady_clock::time_point;

  static constexpr std::uint64_t kLinesMax = 20;
  static constexpr std::chrono::seconds kPeriod{10};

  explicit GroupLog(std::shared_ptr<Logger> logger) : logger_(std::move(logger)) {}

  /// Returns the logger for the node of `group`.
  [[nodiscard]] std::shared_ptr<Logger> logger_of(GroupId group);

  [[nodiscard]] bool is_enabled(LogLevel level) const;
  void log(GroupId group, LogLevel level, std::string_view line, Time now);

 private:
  struct Period {
    Time end = Time::min();
    std::uint64_t lines = 0;  ///< including those that were left out
  };

  const std::shared_ptr<Logger> logger_;
  std::mutex mutex_;
  Period warnings_;  // guarded by mutex_
  Period errors_;    // guarded by mutex_
};

}  // namespace libraft::hosting
