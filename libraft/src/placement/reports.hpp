// Reports: tells the map what only this host knows: its space, its problems, the sizes of the groups that it leads, and
// the positions of its readers of the feed.
#pragma once

#include "placement/agent.hpp"

#include <libraft/export.hpp>

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>

namespace libraft::placement {

/// The volumes of a host.
struct Measurement {
  std::uint64_t capacity_bytes = 0;         ///< see HostCondition
  std::map<GroupId, std::uint64_t> groups;  ///< see GroupEntry::bytes; without those of unknown size
};

/// Each command starts a round on all hosts. So a number is reported only if it has changed much, and only once in
/// `interval` unless an operation may be waiting for it.
///
/// Any thread may call hold(). One round at a time calls the rest.
class LIBRAFT_EXPORT Reports {
 public:
  /// See HostSetup::replace_after.
  Reports(NodeId self, Duration interval, std::optional<Duration> replace_after = {})
      : self_(self), interval_(interval), replace_after_(replace_after) {}

  /// See GroupHost::hold_log.
  void hold(GroupId group, LogIndex from);
  /// Adds commands to the steps of a round. `problem` says why those have failed.
  void add_to(Steps& steps, const ClusterMap& map, const Measurement& measured, const std::string& problem,
              TimePoint now);
  /// Reports whether the host makes progress with its start. See Host::loaded().
  void add_loading(Steps& steps, const ClusterMap& map, std::optional<std::size_t> loaded, TimePoint now);

 private:
  const NodeId self_;
  const Duration interval_;
  const std::optional<Duration> replace_after_;
  std::optional<std::size_t> loaded_;
  TimePoint loaded_at_;  // when that number has last changed
  TimePoint due_at_ = TimePoint::min();
  std::mutex mutex_;
  std::map<GroupId, LogIndex> holds_;  // that the map may lack; by mutex_
};

}  // namespace libraft::placement
