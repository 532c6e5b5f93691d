// Restores the groups of a backup into a cluster of hosts.
#pragma once

#include "host/cluster/host_cluster.hpp"

#include <libraft/export.hpp>
#include <libraft/placement.hpp>

namespace libraft::hosting {

/// See Placement::restore. The groups of `options` are ascending.
[[nodiscard]] LIBRAFT_EXPORT Task<Expected<>> restore_groups(HostCluster& cluster, File& backup,
                                                             PlacementOptions options);
/// See Placement::plan_restore.
[[nodiscard]] Task<Expected<RestorePlan>> plan_restore(HostCluster& cluster, File& backup, PlacementOptions options);

}  // namespace libraft::hosting
