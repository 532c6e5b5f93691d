// Scrubber: verifies the segments, the snapshot and the superblock of an open wal_storage, in small steps.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>

#include "storage/segment/scrub.hpp"
#include "storage/wal/log.hpp"

namespace libraft::storage::wal {

/// Threads: step() may run beside the writes of the storage.
class Scrubber {
 public:
  /// The arguments must outlive this object.
  Scrubber(WalFiles& files, const Log& log) : files_(files), log_(log), identity_(log.state().head.identity) {}

  /// See Storage::scrub(). After an error, the next step begins a new pass.
  [[nodiscard]] Expected<Scrubbed> step(std::size_t bytes);

 private:
  /// Returns true if this part of the pass is complete.
  [[nodiscard]] Expected<bool> verify_snapshot(ScrubBudget& budget);
  [[nodiscard]] Expected<> open_snapshot(const std::shared_ptr<SnapshotReader>& newest);

  WalFiles& files_;
  const Log& log_;
  const Identity identity_;
  SegmentScrub segments_{SegmentScrub::Chain::across_segments};
  std::optional<SnapshotFile> snapshot_;
  std::weak_ptr<SnapshotReader> newest_;  // when snapshot_ was opened
};

}  // namespace libraft::storage::wal
