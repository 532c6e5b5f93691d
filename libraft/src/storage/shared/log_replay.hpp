// Reads and verifies the superblock and the segments of a shared log when it is opened. Changes nothing.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "storage/segment/salvage.hpp"
#include "storage/segment/scan.hpp"
#include "storage/segment/superblock_files.hpp"
#include "storage/shared/group_index.hpp"
#include "storage/shared/hint_files.hpp"

namespace libraft::storage::shared {

/// What the superblock says about a shared log.
struct Bounds {
  std::uint64_t first = 1;     ///< the oldest segment; older files do not belong to the log
  Place end;                   ///< behind a record that was durable; zero before the first segment exists
  std::uint64_t checksum = 0;  ///< of that record
  Place torn_at;               ///< where the newest torn write began; zero if there was none

  friend bool operator==(const Bounds&, const Bounds&) = default;
};

[[nodiscard]] Superblock superblock_of(const Bounds& bounds, std::string appendix);
/// Returns nullopt without a superblock, and for that of another storage.
[[nodiscard]] std::optional<Bounds> bounds_of(const FoundSuperblock& found);
/// Returns the data of the first record of a segment.
[[nodiscard]] std::string encode_segment_head(std::uint64_t next_generation);
/// Refuses an intact record that is not one of this version of the shared log.
[[nodiscard]] Expected<> check_version(const Place& place, const Record& record);
/// Returns the lowest generation that was unused when this record was written.
[[nodiscard]] std::uint64_t unused_generation(const Place& place, const Record& record);
/// Returns the names of the temporary files, and of those `segments` that are before `first`.
[[nodiscard]] Expected<std::vector<std::string>> find_leftovers(const Directory& directory,
                                                                const std::vector<std::uint64_t>& segments,
                                                                std::uint64_t first);

struct Replayed {
  ScannedLog scanned;  ///< after a salvage, it ends with the intact beginning of the last write
  GroupIndex index;    ///< has no segments if the log is new
  Bounds bounds;       ///< after a salvage, they end at the beginning of a segment that does not exist yet
  std::uint64_t next_generation = 1;

  // These are set only if HintFiles are in use.
  std::optional<Hints> hints;        ///< of the last segment so far
  std::vector<Hints> missing_hints;  ///< of the full segments that were read
  std::uint64_t last_skipped = 0;    ///< the newest segment that was not read; zero if there is none

  // These are set only by a salvage.
  bool is_salvaged = false;
  std::string damage;                 ///< the sentence about the first damage
  std::vector<Owner> damaged_groups;  ///< those with a lost extent
  std::vector<DamagedFile> damaged_files;
};

/// Skips the segments that have a hint file, unless `hint_files` is null.
[[nodiscard]] Expected<Replayed> replay_log(const Directory& directory, const FoundSuperblock& found,
                                            const HintFiles* hint_files);

}  // namespace libraft::storage::shared
