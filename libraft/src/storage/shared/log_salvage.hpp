// Works out what a damaged shared log contained, from its manifest and its intact records. Changes nothing.
#pragma once

#include "storage/shared/log_replay.hpp"

namespace libraft::storage::shared {

/// Calls replay_log(). If that finds damage, returns a log that continues with a new segment. Its index has the state
/// of each group, and a lost extent for the entries without an intact record.
[[nodiscard]] Expected<Replayed> replay_or_salvage(const Directory& directory, const FoundSuperblock& found,
                                                   const HintFiles* hint_files = nullptr);

}  // namespace libraft::storage::shared
