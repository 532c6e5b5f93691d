// StoredGroup: what a shared log has of one group, as a storage reports it after open() or salvage().
#pragma once

#include <libraft/result.hpp>
#include <libraft/storage.hpp>

#include <cstdint>
#include <optional>
#include <string>

#include "storage/shared/journal.hpp"
#include "storage/shared/snapshot_folder.hpp"

namespace libraft::shared {

struct StoredGroup {
  Owner owner;  ///< without a generation if the log lacks the group
  GroupState state;
  std::uint64_t log_bytes = 0;
};

[[nodiscard]] StoredGroup stored_group(const Journal& journal, GroupId group);
/// Returns a sentence if `snapshot` does not cover everything up to the start of the group's log.
[[nodiscard]] std::string snapshot_problem(const SnapshotFolder& folder, const StoredGroup& group,
                                           const std::optional<SnapshotMeta>& snapshot);
/// After an error, `why` names the group.
[[nodiscard]] Result<RecoveredState> recovered_state(const StoredGroup& group,
                                                     const std::optional<SnapshotMeta>& snapshot, std::string& why);

}  // namespace libraft::shared
