// Occupancy: what the replicas of the map take of each host, and whether another one fits.
#pragma once

#include "placement/map/cluster_map.hpp"

#include <algorithm>
#include <cstdint>
#include <map>

namespace libraft::placement {

/// Counts each replica from the beginning of its move until its host has deleted it.
class Occupancy {
 public:
  enum class Lack { none, groups_max, space };

  explicit Occupancy(const ClusterMap& map) : map_(map) {
    for (const auto& [id, group] : map.groups) {
      for (const NodeId host : group.members.all()) add(host, group);
      for (const NodeId host : group.leavers) add(host, group);
      if (!group.target) continue;
      for (const NodeId host : group.target->all()) {
        if (!group.members.has(host)) add(host, group);
      }
    }
  }

  void add(NodeId host, const GroupEntry& group) {
    Use& use = uses_[host];
    ++use.replicas;
    use.bytes += group.bytes;
  }

  /// A replica also needs space for its next snapshot.
  [[nodiscard]] Lack lack_for(NodeId host, const GroupEntry& group) const {
    const HostEntry& entry = *map_.find(host);
    if (!entry.has_joined || group.needs(host)) return Lack::none;
    if (use_of(host).replicas >= entry.groups_max) return Lack::groups_max;
    return 2 * std::max(group.bytes, kReplicaBytesMin) > spare_bytes(host) ? Lack::space : Lack::none;
  }

  /// Leaves a fifth of the capacity for the groups to grow, and for the errors of their sizes.
  [[nodiscard]] std::uint64_t spare_bytes(NodeId host) const {
    const std::uint64_t capacity = map_.find(host)->condition.capacity_bytes;
    const std::uint64_t usable = capacity == 0 ? ~std::uint64_t{0} : capacity - capacity / 5;
    return usable - std::min(usable, use_of(host).bytes);
  }

 private:
  static constexpr std::uint64_t kReplicaBytesMin = 64u << 10;

  struct Use {
    std::uint64_t replicas = 0;
    std::uint64_t bytes = 0;
  };

  [[nodiscard]] Use use_of(NodeId host) const {
    const auto found = uses_.find(host);
    return found == uses_.end() ? Use{} : found->second;
  }

  const ClusterMap& map_;
  std::map<NodeId, Use> uses_;
};

}  // namespace libraft::placement
