#include "host/threads/log_watch.hpp"

#include "base/printable.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

namespace libraft::hosting {
namespace {

constexpr int kLooksInStall = 10;
constexpr Duration kLookIntervalMin = std::chrono::milliseconds(10);
constexpr Duration kLookIntervalMax = std::chrono::seconds(10);

}  // namespace

void LogWatch::start(std::shared_ptr<GroupTable> table, std::shared_ptr<const LogFolders> logs) {
  table_ = std::move(table);
  thread_ = std::thread([this, logs = std::move(logs)] { watch(*logs); });
}

void LogWatch::stop() {
  {
    const std::lock_guard lock(mutex_);
    is_stopping_ = true;
  }
  changed_.notify_one();
  if (thread_.joinable()) thread_.join();
  table_.reset();
}

void LogWatch::add_limit(Duration stall_max) {
  const std::lock_guard lock(mutex_);
  if (stall_max >= stall_max_) return;
  stall_max_ = stall_max;
  changed_.notify_one();
}

std::vector<std::string> LogWatch::stalled() const {
  const std::lock_guard lock(mutex_);
  return stalled_;
}

void LogWatch::watch(const LogFolders& logs) {
  std::unique_lock lock(mutex_);
  while (!is_stopping_) {
    const Duration stall_max = stall_max_;
    const Duration interval = std::clamp(stall_max / kLooksInStall, kLookIntervalMin, kLookIntervalMax);
    if (changed_.timed_wait(lock, interval, [&] { return is_stopping_ || stall_max_ != stall_max; })) continue;
    lock.unlock();
    look(logs, stall_max);
    lock.lock();
  }
}

void LogWatch::look(const LogFolders& logs, Duration stall_max) {
  std::vector<std::string> stalled;
  for (const auto& [folder, busy_for] : logs.busy_times()) {
    if (busy_for == Duration::zero() || busy_for < stall_max / 2) {
      if (handovers_.erase(folder) != 0) log(LogLevel::info, fmt::format("the log in {} works again", folder));
      continue;
    }
    stalled.push_back(folder);
    const auto [last, is_new] = handovers_.try_emplace(folder);
    if (is_new) {
      log(LogLevel::warning, fmt::format("the log in {} has not completed a write for {} s. Check the disk", folder,
                                         std::chrono::duration<double>(stall_max / 2).count()));
    }
    if (busy_for < last->second) last->second = Duration::zero();  // another call hangs now
    // A group may have found no successor the last time.
    if (busy_for - last->second < stall_max) continue;
    last->second = busy_for;
    hand_over(logs.groups_in(folder), stall_max);
  }
  const std::lock_guard lock(mutex_);
  stalled_ = std::move(stalled);
}

void LogWatch::hand_over(const std::vector<GroupId>& groups, Duration timeout) const {
  for (const GroupId group : groups) {
    const std::shared_ptr<RaftNode> node = table_->find(group).handle;
    if (node && node->leader() == self_) node->async_transfer_leadership(std::nullopt, timeout, [](std::error_code) {});
  }
}

void LogWatch::log(LogLevel level, const std::string& line) const {
  if (logger_->is_enabled(level)) logger_->log(level, base::printable(line));
}

}  // namespace libraft::hosting
