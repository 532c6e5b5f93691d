// The two operations that replace the data of replicas: the restore of a backup, and the recovery from a survivor.
#pragma once

#include "host/cluster/host_cluster.hpp"

#include <libraft/placement.hpp>

#include <vector>

namespace libraft::hosting {

/// See Placement::restore. One thread of a host at a time may call these.
[[nodiscard]] Outcome restore_groups(HostCluster& cluster, File& backup, const PlacementOptions& options);
/// See Placement::recover_groups.
[[nodiscard]] Outcome recover_groups(HostCluster& cluster, const std::vector<GroupId>& groups,
                                     const PlacementOptions& options);

}  // namespace libraft::hosting
