// The Salvage of one group in an open shared log, whose entries or snapshot are damaged.
//
// The index has the state of the group and the id of each entry, so only data can be missing.
#pragma once

#include <libraft/result.hpp>
#include <libraft/salvage.hpp>

#include <functional>
#include <memory>
#include <system_error>

#include "storage/shared/group_snapshots.hpp"
#include "storage/shared/open_log.hpp"

namespace libraft::shared {

/// Examines a group that the caller has claimed. `explain` gets each error, of the result too, and returns its code.
[[nodiscard]] Result<std::unique_ptr<Salvage>> salvage_group(OpenLog& log, GroupSnapshots& snapshots, GroupId group,
                                                             std::function<std::error_code(Fault)> explain);

}  // namespace libraft::shared
