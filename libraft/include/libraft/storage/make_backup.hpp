// Makes a backup without a cluster, so that a new cluster or group can start from existing data.
#pragma once

#include <libraft/backup.hpp>
#include <libraft/export.hpp>
#include <libraft/file_system.hpp>
#include <libraft/result.hpp>
#include <libraft/state_machine.hpp>
#include <libraft/types.hpp>

#include <cstdint>
#include <string>

namespace libraft {

/// @addtogroup run_a_node
/// @{

/// The options of make_backup().
struct MakeBackupOptions {
  /// The group that Placement::restore creates from the backup. Hosts refuse zero. restore_backup() ignores this field.
  GroupId group = {};
  /// The version that the state has; see NodeOptions::state_machine_version. The cluster begins with it, so a node with
  /// a lower version refuses the state, and nodes with a higher one migrate it.
  std::uint32_t state_machine_version = 0;
  FileSystem* files = nullptr;  ///< where the backup is written; by default, posix_file_system()
};

/// Writes the state of `filled` as a backup to the new file `path`, for restore_backup() or Placement::restore.
///
/// The function captures the state as a node does: with DurableState::capture_files if the state machine offers that,
/// and otherwise with StateMachine::begin_snapshot. It runs in the calling thread, and its memory does not grow with
/// the state. No node may use the state machine meanwhile. The guide is docs/using/state_machine.md.
///
/// It writes `path` + ".tmp" and renames it. So after a crash, `path` is complete or absent. On success, it is durable.
/// In the result, BackupInfo::source names only the group, and the members have no meaning.
///
/// Returns `std::errc::file_exists` if `path` exists, `errc::state_machine_failed` if the state machine throws an
/// exception, `errc::no_snapshot` if it has no snapshots, and other errors of the state machine or the disk unchanged.
/// If you pass a `reason`, it then says what happened.
[[nodiscard]] LIBRAFT_EXPORT Result<BackupInfo> make_backup(StateMachine& filled, const std::string& path,
                                                            const MakeBackupOptions& options = {},
                                                            std::string* reason = nullptr);

/// @}

}  // namespace libraft
