// Reads and verifies the manifest, the log and the snapshot of a wal_storage, and compares them. Changes nothing.
#pragma once

#include <deque>
#include <functional>
#include <optional>

#include "storage/segment/scan.hpp"
#include "storage/wal/log_state.hpp"
#include "storage/wal/wal_files.hpp"

namespace libraft::storage::wal {

struct LogScan {
  ScannedLog log;
  LogState state;
  std::deque<Segment> segments;  ///< ascending, without gaps; at least one
  SideState side;
  std::optional<SnapshotMeta> snapshot;
  bool is_manifest_lost = false;
  bool has_unrecorded_promise = false;  ///< a copy of the superblock lacks the term, the vote or a change of the voters
};

using RecordVisitor = std::function<void(const Place&, const Record&)>;

/// Returns nullopt if the directory was never formatted. A lazy opening skips the records before the end of a manifest
/// that has a SegmentIndex. It verifies only the first one of each segment and the last one.
[[nodiscard]] Expected<std::optional<LogScan>> scan_log(WalFiles& files, Opening opening, const RecordVisitor& visit);

/// Forgets the manifest if an older release has formatted the directory again. Returns errc::identity_mismatch if it
/// belongs to another node than the log.
[[nodiscard]] Expected<> match_identity(const Directory& directory, const Identity& of_log, FoundSuperblock& found);

}  // namespace libraft::storage::wal
