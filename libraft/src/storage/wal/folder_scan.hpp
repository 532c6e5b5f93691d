// Reads and verifies the marks, the log and the snapshot of a folder, and compares them. Changes nothing.
#pragma once

#include <libraft/file_system.hpp>
#include <libraft/result.hpp>

#include <optional>
#include <string>

#include "storage/segment/manifest_files.hpp"
#include "storage/segment/snapshots.hpp"
#include "storage/wal/log_scan.hpp"

namespace libraft::wal {

/// The files of one storage.
struct Folder {
  FileSystem& files;
  const std::string& path;
  MarkFiles& marks;
  SnapshotFiles& snapshots;
};

struct FolderScan {
  LogScan log;
  SideState side;
  bool is_mark_lost = false;
  std::string remarks;  ///< sentences about a torn write and about the marks; mostly empty
};

/// Returns nullopt if the folder was never formatted. After an error, `why` names the file and the position.
[[nodiscard]] Result<std::optional<FolderScan>> scan_folder(const Folder& folder, Opening opening,
                                                            const RecordVisitor& visit, std::string& why);

/// Returns a sentence if the snapshot does not cover everything up to `start`, the start of the log.
[[nodiscard]] std::string snapshot_problem(const Folder& folder, const LogId& start);

/// Forgets the mark if an older release has formatted the folder again. Returns errc::identity_mismatch if it belongs
/// to another node than the log, and `why` says so.
[[nodiscard]] std::error_code match_identity(const Folder& folder, const Identity& of_log, FoundMark& found,
                                             std::string& why);

}  // namespace libraft::wal
