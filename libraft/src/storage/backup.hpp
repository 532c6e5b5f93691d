// The file of a backup, for those who write one without a Backup.
#pragma once

#include <libraft/backup.hpp>

#include <string>

namespace libraft::storage {

/// Returns the bytes before the data of the snapshot.
[[nodiscard]] std::string head_of_backup(const Identity& source, const SnapshotMeta& snapshot);

}  // namespace libraft::storage
