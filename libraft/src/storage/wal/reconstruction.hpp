// Works out what a damaged log contained, from its superblock and its intact records. It reads no files.
#pragma once

#include <libraft/salvage.hpp>
#include <libraft/storage.hpp>

#include <cstdint>
#include <optional>
#include <vector>

#include "storage/segment/superblock_files.hpp"
#include "storage/wal/intact_records.hpp"

namespace libraft::storage::wal {

struct Reconstruction {
  RecoveredState state;  ///< see Damage::state
  Configuration genesis;
  std::vector<IntactRecord> entries;  ///< the readable entries of the log; ascending
  std::vector<IndexRange> unreadable;
};

/// `snapshot` is the intact snapshot. There must be a superblock, or an intact head of a segment.
[[nodiscard]] Reconstruction reconstruct(const IntactRecords& intact, const FoundSuperblock& found,
                                         const std::optional<SnapshotMeta>& snapshot);

}  // namespace libraft::storage::wal
