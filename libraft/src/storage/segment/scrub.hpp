// Verifies the segments and the snapshots of an open log on the device, in small steps. See Storage::scrub.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "storage/segment/directory.hpp"
#include "storage/segment/snapshot_format.hpp"

namespace libraft::storage {

/// The bytes of one step.
struct ScrubBudget {
  explicit ScrubBudget(std::uint64_t bytes) : limit(std::max<std::uint64_t>(bytes, 1)) {}
  [[nodiscard]] std::uint64_t left() const { return limit - std::min(used, limit); }
  /// Calls SnapshotFile::verify, and counts the bytes.
  [[nodiscard]] Expected<> verify(SnapshotFile& file, std::uint64_t bytes) {
    used += std::min(bytes, file.meta.size - file.verified);
    return file.verify(bytes);
  }

  std::uint64_t limit;
  std::uint64_t used = 0;
};

/// One pass over the segments. Invariant: it ends where the log ended at its first step, so writes cannot prolong it.
///
/// Threads: one at a time, beside the writes of the log.
class SegmentScrub {
 public:
  /// Returns the end of each segment that the log needs now, ascending. The bytes before these places never change.
  using Ends = std::function<std::vector<Place>()>;
  /// A salvage can keep segments that do not continue each other.
  enum class Chain { across_segments, within_segments };

  explicit SegmentScrub(Chain chain) : chain_(chain) {}

  /// Returns true if the pass is complete. After an error, the next step continues with the next segment.
  [[nodiscard]] Expected<bool> step(const Directory& directory, const Ends& ends, ScrubBudget& budget);
  /// The segment of the last error.
  [[nodiscard]] std::uint64_t failed_segment() const { return next_.segment - 1; }
  void restart() { *this = SegmentScrub(chain_); }

 private:
  [[nodiscard]] Expected<> verify(const Directory& directory, std::uint64_t end, ScrubBudget& budget);

  Chain chain_;
  Place next_;                             // the next record
  std::optional<std::uint64_t> checksum_;  // of the record before it, if it must match
  Place end_;
};

/// Opens a snapshot for SnapshotFile::verify. The log has accepted it before, so any refusal is damage.
[[nodiscard]] Expected<SnapshotFile> open_to_scrub(const Directory& directory, std::string_view name,
                                                   const Identity& identity);

}  // namespace libraft::storage
