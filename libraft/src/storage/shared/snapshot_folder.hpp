// SnapshotFolder: the snapshot files of all groups of a shared log, in one folder.
#pragma once

#include <libraft/file_system.hpp>
#include <libraft/result.hpp>

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "storage/shared/faults.hpp"
#include "storage/shared/log_replay.hpp"

namespace libraft::shared {

/// Invariant: after open(), it knows the files of each group, so that no call has to list those of all groups. The name
/// of a file begins with its group and generation, so a group that is created again never finds an old file.
///
/// Thread-safe.
class SnapshotFolder {
 public:
  struct Files {
    std::uint64_t version = 0;  ///< zero without a snapshot; each new one gets another number
    std::string part;           ///< the name, without the prefix, of an unfinished snapshot of a leader; may be gone
  };

  SnapshotFolder(std::shared_ptr<FileSystem> files, std::string path)
      : files_(std::move(files)), path_(std::move(path)) {}

  /// Finds the files of the groups in `log`, and changes none. A salvaged log learns the generations that it has lost.
  [[nodiscard]] Fault survey(Replayed& log);
  /// Creates the folder, makes its names durable, and removes the files that belong to no group.
  [[nodiscard]] Fault resume();

  [[nodiscard]] Files files_of(const Owner& owner) const;
  /// Returns the next group after `owner` that has a snapshot.
  [[nodiscard]] std::optional<Owner> next_with_snapshot(const Owner& owner) const;
  void note_snapshot(const Owner& owner);
  void forget_snapshot(const Owner& owner);
  void note_part(const Owner& owner, std::string name);
  /// Removes the files of a group whose tombstone is durable. If that fails, the next start removes them.
  void remove(const Owner& owner);
  /// Returns a number for a temporary file.
  [[nodiscard]] std::uint64_t take_number();

  [[nodiscard]] const std::shared_ptr<FileSystem>& files() const { return files_; }
  [[nodiscard]] const std::string& path() const { return path_; }
  /// The paths of a group consist of this prefix, a dot, and the name that the file has in a wal_storage.
  [[nodiscard]] std::string prefix(const Owner& owner) const;
  [[nodiscard]] std::string snapshot_path(const Owner& owner) const;

 private:
  const std::shared_ptr<FileSystem> files_;
  const std::string path_;
  std::vector<std::string> leftovers_;  // from survey() to resume()

  mutable std::mutex mutex_;  // guards the members below
  std::map<Owner, Files> groups_;
  std::uint64_t numbers_ = 0;
};

}  // namespace libraft::shared
