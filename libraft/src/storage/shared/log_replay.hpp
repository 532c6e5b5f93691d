// Reads and verifies the marks and the segments of a shared log when it is opened. Changes nothing.
#pragma once

#include <libraft/file_system.hpp>
#include <libraft/result.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "storage/segment/manifest_files.hpp"
#include "storage/segment/reader.hpp"
#include "storage/segment/salvage.hpp"
#include "storage/shared/group_index.hpp"
#include "storage/shared/hint_files.hpp"

namespace libraft::shared {

/// What the mark files say about a shared log.
struct Bounds {
  std::uint64_t first = 1;     ///< the oldest segment; older files do not belong to the log
  wal::Place end;              ///< behind a record that was durable; zero before the first segment exists
  std::uint64_t checksum = 0;  ///< of that record
  wal::Place torn_at;          ///< where the newest torn write began; zero if there was none

  friend bool operator==(const Bounds&, const Bounds&) = default;
};

[[nodiscard]] wal::Mark mark_of(const Bounds& bounds, std::string appendix);
/// Returns nullopt for the mark of another storage.
[[nodiscard]] std::optional<Bounds> bounds_of(const wal::Mark& mark);
/// Returns the data of the first record of a segment.
[[nodiscard]] std::string encode_segment_head(std::uint64_t next_generation, wal::Layout layout);
/// Returns a sentence if an intact record is not one of this version of the shared log.
[[nodiscard]] std::string version_problem(const wal::Place& place, const wal::Record& record);
/// Returns the names of the temporary files, and of the segments before `first`.
[[nodiscard]] Result<std::vector<std::string>> find_leftovers(FileSystem& files, const std::string& folder,
                                                              std::uint64_t first);

struct Replayed {
  GroupIndex index;  ///< has no segments if the log is new
  Bounds bounds;     ///< up to the last intact record
  std::uint64_t next_generation = 1;
  std::uint64_t file_size = 0;   ///< of the last segment
  std::uint64_t last_write = 0;  ///< where the last write begins in the last segment; its end if it is marked
  wal::Layout layout = wal::Layout::packed;  ///< of the last segment
  wal::Tail tail;                            ///< behind the last record; never damaged
  std::vector<std::string> leftovers;        ///< the names of temporary files and of segments before the first one
  std::string remarks;                       ///< sentences about a torn write and about the marks; mostly empty

  // These are set only if Summaries are in use.
  std::optional<Summary> summary;          ///< of the last segment so far
  std::vector<Summary> missing_summaries;  ///< of the full segments that were read
  std::uint64_t last_skipped = 0;          ///< the newest segment that was not read; zero if there is none

  /// True for a result of salvage_log(). `bounds` then ends at the beginning of a segment that does not exist yet.
  bool is_salvaged = false;
  wal::Place last_write_end;          ///< behind the intact records that begin at `last_write`; zero if there are none
  std::vector<Owner> damaged_groups;  ///< those with a lost extent
  std::vector<wal::DamagedFile> damaged_files;
};

/// Skips the segments that have a summary, unless `summaries` is null. After an error, `why` names the file and the
/// position.
[[nodiscard]] Result<Replayed> replay_log(FileSystem& files, const std::string& folder, wal::MarkFiles& marks,
                                          std::string& why, const Summaries* summaries = nullptr);

}  // namespace libraft::shared
