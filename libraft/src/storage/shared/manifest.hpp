// Manifest: a second copy of the state of each group, outside of the log. Like the superblock of a wal_storage, it
// has each vote and names each entry, whatever happens to the segments.
//
// The superblock cannot repeat thousands of groups with each vote. So its appendix has only the latest changes, and
// names two equal files `roster.*` with the earlier ones. docs/internals/formats.md has the grammar.
#pragma once

#include <cstdint>
#include <mutex>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "base/digest.hpp"
#include "storage/segment/directory.hpp"
#include "storage/shared/group_index.hpp"

namespace libraft::storage::shared {

/// The part of the files that a superblock counts.
struct CountedPart {
  std::uint64_t number = 0;  ///< in the names of the files; zero if there are none
  std::uint64_t bytes = 0;
  base::Digest128 digest{};
};

/// Invariant: the part that the newest superblock counts is never changed or removed. The two files are written one
/// after the other, so a crash can garble only one of them.
///
/// Threads: the one that writes the log; verify() may run beside it.
class Manifest {
 public:
  explicit Manifest(const Directory& directory) : directory_(directory) {}

  /// Finds the files of earlier starts. The first prepare() replaces them, because they may not be durable.
  [[nodiscard]] Expected<> survey();
  /// Notes that the state of a group has changed, or that the group is gone.
  void note(GroupId group) { changed_.insert(group); }
  /// Returns the appendix for a superblock at the end of `index`, after it has made the files durable that the appendix
  /// names. After errc::no_space, the superblock must do without an appendix.
  [[nodiscard]] Result<std::string> prepare(const GroupIndex& index, std::uint64_t next_generation);
  /// Returns true if prepare() will need no new space, even if the noted states grow by `bytes`.
  [[nodiscard]] bool has_room(const GroupIndex& index, std::uint64_t bytes) const;
  /// Writes new files unless has_room() holds. The old ones stay until remove_replaced().
  [[nodiscard]] std::error_code reserve(const GroupIndex& index, std::uint64_t bytes);
  /// Call it when both copies of the superblock have the result of the last prepare(). Returns true if it has freed
  /// space.
  bool remove_replaced();

  /// Returns true if the last prepare() has failed, or a file is damaged. prepare() then writes new files.
  [[nodiscard]] bool needs_repair() const;
  /// Compares the files on the device with what was written. Returns the number of bytes read.
  std::uint64_t verify();

 private:
  [[nodiscard]] std::string encode_changes(const GroupIndex& index) const;
  [[nodiscard]] std::error_code append(std::string_view items);
  [[nodiscard]] std::error_code create(std::string_view items, std::uint64_t more_room = 0);
  /// Gives the files up, and returns the items of all groups.
  [[nodiscard]] std::string begin_anew(const GroupIndex& index);
  void add_to_part(std::uint64_t number, std::string_view items);
  void give_up_files();

  const Directory& directory_;
  std::unordered_set<GroupId> changed_;  // the files lack the state of these groups
  std::vector<std::string> replaced_;    // names
  std::uint64_t last_number_ = 0;
  std::uint64_t reserved_ = 0;  // the size of each file
  base::Digest digest_;

  mutable std::mutex mutex_;  // guards changes of part_, and is_whole_
  CountedPart part_;
  bool is_whole_ = false;  // the files and `changed_` together have all groups
};

/// The groups at the end of a superblock.
struct ListedLog {
  std::uint64_t next_generation = 1;
  ListedGroups groups;
};

/// `appendix` is that of the superblock.
[[nodiscard]] Expected<ListedLog> read_manifest(const Directory& directory, std::string_view appendix);
/// Returns a sentence for each damaged copy.
[[nodiscard]] std::string manifest_problems(const Directory& directory, std::string_view appendix);
/// Returns true if any of its files exists.
[[nodiscard]] Expected<bool> has_manifest(const Directory& directory);

}  // namespace libraft::storage::shared
