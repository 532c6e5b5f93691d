// Rewrites a folder of format 1 in the current format.
//
// Each file states its own format, and has the same content before and after the migration. So every mix of old and new
// files is a valid folder. raft_state.json is renamed last: while it has format 1, each start runs the migration again.
//
//   1. Write and sync a .tmp file for each of the files.   After a crash or a full disk, all files are still old.
//   2. Rename the log and the snapshot; sync the folder.   After a crash, each of the two is old or new.
//   3. Rename raft_state.json; sync the folder.            After a crash, it is old or new, and the others are new.
//
// A repeated migration also replaces files that are new already. After a failed sync of the folder, a rename may be
// visible but not durable, and only another rename makes sure of it.
#pragma once

#include "json_storage/format.hpp"
#include "json_storage/scan.hpp"
#include "json_storage/snapshot.hpp"

#include <libraft/file_system.hpp>
#include <libraft/http/node_names.hpp>

#include <string>
#include <system_error>

namespace libraft::readable::storage {

/// The content of a folder, after all checks of a start have passed.
struct CheckedFolder {
  std::string path;
  const StateRecord& state;
  const Snapshot* snapshot;  ///< null if there is none
  const LogScan& log;
};

/// Replaces all files of `folder`, and leaves out a torn write at the end of the log. The caller holds the lock.
///
/// After errc::no_space, no file was replaced. After any error, the next start can repeat the migration.
[[nodiscard]] std::error_code migrate(FileSystem& files, const CheckedFolder& folder, NodeNames& names);

}  // namespace libraft::readable::storage
