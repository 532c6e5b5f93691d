// Whether the hosts have room for their groups, within HostBudget::groups_max.
//
// The state machine refuses commands by these rules. So a change of them needs a new kPlacementVersion.
#pragma once

#include "placement/map/cluster_map.hpp"

#include <libraft/status.hpp>

#include <algorithm>
#include <cstdint>
#include <optional>

namespace libraft::placement {

/// What some groups ask of the hosts.
struct Demand {
  std::uint64_t groups = 0;
  std::uint64_t replicas = 0;
  std::uint64_t factor_max = 1;

  Demand& operator+=(const Demand& more) {
    return *this = {groups + more.groups, replicas + more.replicas, std::max(factor_max, more.factor_max)};
  }
};

[[nodiscard]] Demand demand_of(const ClusterMap& map);
[[nodiscard]] std::uint64_t active_hosts_of(const ClusterMap& map);

// These return nullopt if there is room. A host that has not joined counts as unlimited.
[[nodiscard]] std::optional<Failure> lack_of_room(const ClusterMap& map, const Demand& demand, NodeId without = {});
[[nodiscard]] std::optional<Failure> refusal_of_growth(const ClusterMap& map, Demand present, const Demand& more);
[[nodiscard]] std::optional<Failure> refusal_of_drain(const ClusterMap& map, NodeId host);

}  // namespace libraft::placement
