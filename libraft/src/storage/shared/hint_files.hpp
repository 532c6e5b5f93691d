// HintFiles: a file for each full segment that has its records without the commands, so that a start need not read
// them.
//
// A hint file is only advice. It is never synced, and a start reads the segment instead if anything about it is wrong.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "storage/segment/directory.hpp"

namespace libraft::storage::shared {

struct Hints {
  std::uint64_t segment = 0;
  std::uint64_t last_record = 0;  ///< its position in the segment
  std::uint64_t checksum = 0;     ///< of that record, which depends on all records before it
  std::string items = {};         ///< see add_hint()
};

/// Invariant: `stored_` has the segments that have a hint file, intact or not.
///
/// Threads: the one that opens and writes the log, except for want().
class HintFiles {
 public:
  /// If not `is_allowed`, the log neither reads nor writes hint files, and removes those that it finds.
  HintFiles(const Directory& directory, bool is_allowed) : directory_(directory), is_allowed_(is_allowed) {}

  /// Looks for the files. Call it before all other functions.
  void survey();
  /// Returns true if an earlier life of the log has wanted hint files.
  [[nodiscard]] bool are_in_use() const { return is_allowed_ && !stored_.empty(); }
  /// Returns nullopt if the file is missing or damaged.
  [[nodiscard]] std::optional<Hints> read(std::uint64_t segment) const;
  /// Removes the files of all segments but those from `first` to before `end`.
  void keep_only(std::uint64_t first, std::uint64_t end);
  void write(const Hints& hints);

  /// Says that a group is opened lazily. Returns false if that is not allowed.
  bool want() {
    is_wanted_ = is_allowed_;
    return is_allowed_;
  }
  [[nodiscard]] bool are_wanted() const { return is_wanted_; }

 private:
  const Directory& directory_;
  const bool is_allowed_;
  std::atomic<bool> is_wanted_{false};
  std::set<std::uint64_t> stored_;
};

}  // namespace libraft::storage::shared
