// DeletedGroups: the ids of groups that the placement has deleted on all hosts, with all that this host has had.
#pragma once

#include "placement/map/group_ranges.hpp"

#include <libraft/file_system.hpp>

#include <mutex>
#include <set>
#include <span>
#include <string>
#include <system_error>
#include <vector>

namespace libraft::hosting {

/// Keeps them as ranges in one file, whose grammar is in docs/internals/formats.md.
///
/// After open(), it is thread-safe, as long as one thread at a time calls add().
class DeletedGroups {
 public:
  /// A damaged file counts as empty, because the map has the same ids.
  [[nodiscard]] std::error_code open(FileSystem& files, std::string folder);
  [[nodiscard]] bool contains(GroupId group) const;
  /// Returns the groups that have become durable. It collects them until they are worth writing the file again. Those
  /// of a write that fails wait for the next one. Each brings its whole range of `all_forgotten`, or else the groups
  /// of other hosts would leave gaps, and the file would grow for ever.
  [[nodiscard]] std::vector<GroupId> add(std::span<const GroupId> groups, const placement::GroupRanges& all_forgotten);
  /// These groups wait no longer, because a restore has brought them back.
  void withdraw(std::span<const GroupId> groups);

 private:
  FileSystem* files_ = nullptr;
  std::string folder_;
  mutable std::mutex mutex_;
  std::set<GroupId> waiting_;      // by mutex_
  placement::GroupRanges stored_;  // changes under mutex_
};

}  // namespace libraft::hosting
