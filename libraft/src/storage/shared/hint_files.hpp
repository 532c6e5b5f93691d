// Summaries: a file for each full segment that has its records without the commands, so that a start need not read
// them.
//
// A summary is only advice. It is never synced, and a start reads the segment instead if anything about it is wrong.
#pragma once

#include <libraft/file_system.hpp>

#include <atomic>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>

namespace libraft::shared {

struct Summary {
  std::uint64_t segment = 0;
  std::uint64_t last_record = 0;  ///< its position in the segment
  std::uint64_t checksum = 0;     ///< of that record, which depends on all records before it
  std::string items = {};         ///< see summarize()
};

/// Invariant: `stored_` has the segments whose summary has a file, intact or not.
///
/// Threads: the one that opens and writes the log, except for want().
class Summaries {
 public:
  /// If not `is_allowed`, the log neither reads nor writes summaries, and removes those that it finds.
  Summaries(FileSystem& files, std::string folder, bool is_allowed)
      : files_(files), folder_(std::move(folder)), is_allowed_(is_allowed) {}

  /// Looks for the files. Call it before all other functions.
  void survey();
  /// Returns true if an earlier life of the log has wanted summaries.
  [[nodiscard]] bool are_in_use() const { return is_allowed_ && !stored_.empty(); }
  /// Returns nullopt if the file is missing or damaged.
  [[nodiscard]] std::optional<Summary> read(std::uint64_t segment) const;
  /// Removes the files of all segments but those from `first` to before `end`.
  void keep_only(std::uint64_t first, std::uint64_t end);
  void write(const Summary& summary);

  /// Says that a group is opened lazily. Returns false if that is not allowed.
  bool want() {
    is_wanted_ = is_allowed_;
    return is_allowed_;
  }
  [[nodiscard]] bool are_wanted() const { return is_wanted_; }

 private:
  [[nodiscard]] std::string path(std::uint64_t segment) const;

  FileSystem& files_;
  const std::string folder_;
  const bool is_allowed_;
  std::atomic<bool> is_wanted_{false};
  std::set<std::uint64_t> stored_;
};

}  // namespace libraft::shared
