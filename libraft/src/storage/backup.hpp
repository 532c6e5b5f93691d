// The file of a backup, for those who write one without a Backup.
#pragma once

#include "base/expected.hpp"

#include <libraft/backup.hpp>
#include <libraft/export.hpp>

#include <string>

namespace libraft::storage {

/// Returns the bytes before the data of the snapshot.
[[nodiscard]] LIBRAFT_EXPORT std::string head_of_backup(const Identity& source, const SnapshotMeta& snapshot);

/// Works like restore_backup(), but derives the `bits_of_backup` of the cluster id from the backup. Nodes that restore
/// the same file thus can talk to each other, and notice that mistake.
[[nodiscard]] Expected<BackupInfo> restore_as(File& backup, Storage& to, RestoredNode node, ClusterId bits_of_backup);

}  // namespace libraft::storage
