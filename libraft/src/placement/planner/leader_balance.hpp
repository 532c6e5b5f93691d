// Spreads the preferred leaders of groups over their hosts.
#pragma once

#include "placement/map/cluster_map.hpp"

#include <cstddef>
#include <map>
#include <vector>

namespace libraft::placement {

struct MovableGroup {
  GroupId id;
  const GroupEntry* entry = nullptr;
};

/// Returns new leaders for some of `movable`, until about `changes_max`. `uses` has all their voters. If the result is
/// empty, no chain of changes brings two hosts closer together.
[[nodiscard]] std::map<GroupId, NodeId> balance_leaders(const std::vector<MovableGroup>& movable,
                                                        const std::map<NodeId, HostUse>& uses, std::size_t changes_max);

}  // namespace libraft::placement
