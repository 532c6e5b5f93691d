// Plans a recovery, and carries it out. See Placement::plan_recovery.
#pragma once

#include "host/cluster/host_cluster.hpp"

#include <libraft/export.hpp>
#include <libraft/placement.hpp>

namespace libraft::hosting {

/// `only_survivor` may be zero. Otherwise, no other host becomes a survivor.
[[nodiscard]] LIBRAFT_EXPORT Task<Expected<RecoveryPlan>> plan_recovery(HostCluster& cluster, RecoveryOptions options,
                                                                        NodeId only_survivor);
/// Returns what it has done.
[[nodiscard]] LIBRAFT_EXPORT Task<Expected<RecoveryPlan>> recover(HostCluster& cluster, RecoveryPlan plan,
                                                                  NodeId only_survivor, Duration timeout);
/// See Placement::recover_groups. `groups` is ascending.
[[nodiscard]] LIBRAFT_EXPORT Task<Expected<>> recover_on_this_host(HostCluster& cluster, std::vector<GroupId> groups,
                                                                   Duration timeout);
/// See GroupHost::discard_set_aside.
[[nodiscard]] LIBRAFT_EXPORT Task<Expected<>> discard_unless_last(HostCluster& cluster, std::string id);

}  // namespace libraft::hosting
