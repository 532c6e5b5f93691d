// Reports: tells the map what only this host knows: its space, its problems, the sizes of the groups that it leads, and
// the positions of its readers of the feed.
#pragma once

#include "placement/agent.hpp"

#include <libraft/export.hpp>

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace libraft::placement {

/// The volumes of a host.
struct Measurement {
  std::uint64_t capacity_bytes = 0;         ///< see HostCondition
  std::map<GroupId, std::uint64_t> groups;  ///< see GroupEntry::bytes; without those of unknown size
};

/// Each command starts a round on all hosts. So a number is reported only if it has changed much, and only once in
/// `interval` unless an operation may be waiting for it.
class LIBRAFT_EXPORT Reports {
 public:
  /// The host makes steady progress in loading if a replica has started within `patience`.
  Reports(NodeId self, Duration interval, Duration patience) : self_(self), interval_(interval), patience_(patience) {}

  /// See GroupHost::hold_log.
  void hold(GroupId group, LogIndex from) { holds_[group] = std::max(from, LogIndex{1}); }
  /// Adds commands to the steps of a round. Only a sweep has `measured`. See Host::problem().
  void add_to(Steps& steps, const ClusterMap& map, const std::optional<Measurement>& measured,
              const std::string& problem, TimePoint now);
  /// Reports whether the host makes steady progress in loading. See Host::loaded().
  void add_loading(std::vector<Command>& commands, const ClusterMap& map, std::optional<std::size_t> loaded,
                   TimePoint now);

 private:
  const NodeId self_;
  const Duration interval_;
  const Duration patience_;
  std::uint64_t capacity_bytes_ = 0;  // as of the last sweep
  std::optional<std::size_t> loaded_;
  TimePoint loaded_at_;  // when that number has last changed
  std::optional<TimePoint> loading_since_ = TimePoint::min();
  TimePoint due_at_ = TimePoint::min();
  std::map<GroupId, LogIndex> holds_;  // that the map may lack
};

}  // namespace libraft::placement
