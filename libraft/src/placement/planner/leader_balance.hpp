// Spreads the preferred leaders of groups over their hosts.
#pragma once

#include "placement/map/cluster_map.hpp"

#include <cstddef>
#include <map>
#include <vector>

namespace libraft::placement {

/// Returns new leaders for some of `movable`, until about `changes_max`. `leads` counts the groups that each host that
/// may lead is preferred for. If the result is empty, no chain of changes brings two hosts closer together.
[[nodiscard]] std::map<GroupId, NodeId> balance_leaders(const ClusterMap& map, const std::vector<GroupId>& movable,
                                                        std::map<NodeId, std::size_t> leads, std::size_t changes_max);

}  // namespace libraft::placement
