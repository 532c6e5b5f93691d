// Works out what a damaged shared log contained, from its roster and its intact records. Changes nothing.
#pragma once

#include <libraft/file_system.hpp>
#include <libraft/result.hpp>

#include <string>

#include "storage/shared/log_replay.hpp"

namespace libraft::shared {

/// Returns a log that continues with a new segment. Its index has the state of each group, and a lost extent for the
/// entries without an intact record. `why` names the damage that replay_log() has found; an error adds to it.
[[nodiscard]] Result<Replayed> salvage_log(FileSystem& files, const std::string& folder, wal::MarkFiles& marks,
                                           std::string& why);

}  // namespace libraft::shared
