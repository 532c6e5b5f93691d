// LogWatch: notices that a log of a host hangs, and hands the leadership of its groups over.
//
// A node notices only its own writes. So a quiescent leader would keep its group until a client has waited for it.
#pragma once

#include "host/data/log_folders.hpp"
#include "host/group_table.hpp"
#include "platform/condition.hpp"

#include <libraft/logger.hpp>
#include <libraft/types.hpp>

#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace libraft::hosting {

/// It follows NodeOptions::disk_stall_max, as a node does: it reports a stall after half of that time, and gives way
/// after all of it. Thread-safe. It has a thread of its own, because the others may all wait for the disk.
class LogWatch {
 public:
  LogWatch(NodeId self, std::shared_ptr<Logger> logger) : self_(self), logger_(std::move(logger)) {}
  ~LogWatch() { stop(); }
  LogWatch(const LogWatch&) = delete;
  LogWatch& operator=(const LogWatch&) = delete;

  /// Keeps `logs` until stop(). Throws std::system_error if the thread cannot be created.
  void start(std::shared_ptr<GroupTable> table, std::shared_ptr<const LogFolders> logs);
  /// One thread at a time may call it.
  void stop();
  /// A group starts with this NodeOptions::disk_stall_max. The lowest one counts.
  void add_limit(Duration stall_max);
  /// Returns the folders whose logs hang.
  [[nodiscard]] std::vector<std::string> stalled() const;

 private:
  void watch(const LogFolders& logs);
  void look(const LogFolders& logs, Duration stall_max);
  void hand_over(const std::vector<GroupId>& groups, Duration timeout) const;
  void log(LogLevel level, const std::string& line) const;

  const NodeId self_;
  const std::shared_ptr<Logger> logger_;
  std::shared_ptr<GroupTable> table_;
  std::thread thread_;
  /// For each log that hangs, how long its call had taken at the last handover. Only the thread uses it.
  std::map<std::string, Duration> handovers_;

  mutable std::mutex mutex_;
  platform::Condition changed_;
  // By mutex_:
  Duration stall_max_ = Duration::max();
  std::vector<std::string> stalled_;
  bool is_stopping_ = false;
};

}  // namespace libraft::hosting
