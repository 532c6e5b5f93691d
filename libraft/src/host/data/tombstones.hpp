// Tombstones: the core::Tombstone of each group whose replica this host has removed.
//
// Each is the name of an empty file. So it needs no block for data, and many share one sync.
#pragma once

#include "core/tombstone.hpp"
#include "host/data/log_folders.hpp"
#include "host/failures.hpp"

#include <libraft/export.hpp>
#include <libraft/file_system.hpp>

#include <cstdint>
#include <map>
#include <mutex>
#include <span>
#include <string>
#include <system_error>
#include <utility>

namespace libraft::hosting {

/// Thread-safe after open(), as long as one thread at a time works on each group.
class LIBRAFT_EXPORT Tombstones {
 public:
  using OfGroup = std::pair<GroupId, core::Tombstone>;

  /// Ignores the other files of the folder.
  [[nodiscard]] std::error_code open(FileSystem& files, std::string folder);
  /// Returns the default if there is none.
  [[nodiscard]] core::Tombstone find(GroupId group) const;
  /// Stores them durably. Within one history, neither the term nor the end of the log falls.
  [[nodiscard]] std::error_code add(std::span<const OfGroup> tombstones);
  /// The caller syncs the folder.
  [[nodiscard]] std::error_code erase(std::span<const GroupId> groups);
  /// See SetAsideRecord::is_forked.
  enum class Log : std::uint8_t { plain, forked };
  /// Adds those of stored replicas. Call it before they are removed. The placement group gets none, because a host
  /// gives it up only for another history.
  [[nodiscard]] Expected<> add_for(const LogFolders& logs, std::span<const GroupId> groups, Log kind);

 private:
  [[nodiscard]] std::string path_of(GroupId group, const core::Tombstone& tombstone) const;

  FileSystem* files_ = nullptr;
  std::string folder_;
  mutable std::mutex mutex_;
  std::map<GroupId, core::Tombstone> tombstones_;  // by mutex_
};

}  // namespace libraft::hosting
