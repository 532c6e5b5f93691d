// Whether another replica fits on a host.
#pragma once

#include "placement/map/cluster_map.hpp"

#include <algorithm>
#include <cstdint>

namespace libraft::placement {

enum class Lack : std::uint8_t { none, groups_max, space };

/// Leaves a fifth of the capacity for the groups to grow, and for the errors of their sizes.
[[nodiscard]] inline std::uint64_t spare_bytes(const HostEntry& host, const HostUse& use) {
  const std::uint64_t capacity = host.condition.capacity_bytes;
  const std::uint64_t usable = capacity == 0 ? ~std::uint64_t{0} : capacity - capacity / 5;
  return usable - std::min(usable, use.bytes);
}

/// `group` has no replica on the host yet. One also needs space for its next snapshot.
[[nodiscard]] inline Lack lack_for(const HostEntry& host, const HostUse& use, const GroupEntry& group) {
  constexpr std::uint64_t kReplicaBytesMin = 64u << 10;
  if (!host.has_joined) return Lack::none;
  if (use.stored >= host.groups_max) return Lack::groups_max;
  return 2 * std::max(group.bytes, kReplicaBytesMin) > spare_bytes(host, use) ? Lack::space : Lack::none;
}

[[nodiscard]] inline Lack lack_for(const ClusterMap& map, NodeId host, const GroupEntry& group) {
  return group.needs(host) ? Lack::none : lack_for(*map.find(host), map.groups.use_of(host), group);
}

}  // namespace libraft::placement
