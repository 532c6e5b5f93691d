// Roster: a second copy of the state of each group, outside of the log. It is to a shared log what the mark is to a
// wal_storage: it has each vote and names each entry, whatever happens to the segments.
//
// A mark cannot repeat thousands of groups with each vote. So its appendix has only the latest changes, and names two
// equal files with the earlier ones. docs/formats.md has the grammar.
#pragma once

#include <libraft/file_system.hpp>
#include <libraft/result.hpp>

#include <cstdint>
#include <mutex>
#include <string>
#include <string_view>
#include <unordered_set>
#include <utility>
#include <vector>

#include "base/digest.hpp"
#include "storage/shared/group_index.hpp"

namespace libraft::shared {

/// The part of the roster files that a mark counts.
struct RosterPart {
  std::uint64_t number = 0;  ///< in the names of the files; zero if there are none
  std::uint64_t bytes = 0;
  base::Digest128 digest{};
};

/// Invariant: the part that the newest mark counts is never changed or removed. The two files are written one after the
/// other, so a crash can garble only one of them.
///
/// Threads: the one that writes the log; verify() may run beside it.
class Roster {
 public:
  Roster(FileSystem& files, std::string folder) : files_(files), folder_(std::move(folder)) {}

  /// Finds the files of earlier starts. The first prepare() replaces them, because they may not be durable.
  [[nodiscard]] std::error_code survey();
  /// Notes that the state of a group has changed, or that the group is gone.
  void note(GroupId group) { changed_.insert(group); }
  /// Returns the appendix for a mark at the end of `index`, after it has made the files durable that the appendix
  /// names. After errc::no_space, the mark must do without an appendix.
  [[nodiscard]] Result<std::string> prepare(const GroupIndex& index, std::uint64_t next_generation);
  /// Call it when both copies of the mark have the result of the last prepare(). Returns true if it has freed space.
  bool remove_replaced();

  /// Returns true if the last prepare() has failed, or a file is damaged. prepare() then writes new files.
  [[nodiscard]] bool needs_repair() const;
  /// Compares the files on the device with what was written. Returns the number of bytes read.
  std::uint64_t verify();

 private:
  [[nodiscard]] std::string encode_changes(const GroupIndex& index) const;
  [[nodiscard]] std::error_code append(std::string_view items);
  [[nodiscard]] std::error_code create(std::string_view items);
  void add_to_part(std::uint64_t number, std::string_view items);
  void give_up_files();

  FileSystem& files_;
  const std::string folder_;
  std::unordered_set<GroupId> changed_;  // the files lack the state of these groups
  std::vector<std::string> replaced_;    // paths
  std::uint64_t last_number_ = 0;
  std::uint64_t reserved_ = 0;  // the size of each file
  base::Digest digest_;

  mutable std::mutex mutex_;  // guards changes of part_, and is_whole_
  RosterPart part_;
  bool is_whole_ = false;  // the files and `changed_` together have all groups
};

/// The groups at the end of a mark.
struct RosterContents {
  std::uint64_t next_generation = 1;
  ListedGroups groups;
};

/// Reads the roster of a mark with this appendix. After an error, `why` is a sentence about it.
[[nodiscard]] Result<RosterContents> read_roster(FileSystem& files, const std::string& folder,
                                                 std::string_view appendix, std::string& why);
/// Returns a sentence for each damaged copy of that roster.
[[nodiscard]] std::string roster_problems(FileSystem& files, const std::string& folder, std::string_view appendix);
[[nodiscard]] Result<bool> has_roster_files(FileSystem& files, const std::string& folder);

}  // namespace libraft::shared
