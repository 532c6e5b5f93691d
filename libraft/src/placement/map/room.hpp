// Whether the hosts have room for their groups, within HostBudget::groups_max.
//
// The state machine refuses commands by these rules. So a change of them needs a new kPlacementVersion.
#pragma once

#include "placement/map/cluster_map.hpp"

#include <libraft/status.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>

namespace libraft::placement {

/// The voters of a group for which the user has named no number, if the cluster has as many hosts.
inline constexpr std::size_t kDefaultReplicas = 3;

[[nodiscard]] std::uint64_t active_hosts_of(const ClusterMap& map);
/// Returns true if some group needs a replica on the host.
[[nodiscard]] bool is_needed(const ClusterMap& map, NodeId host);

// These return nullopt if there is room. A host that has not joined counts as unlimited.
[[nodiscard]] std::optional<Failure> lack_of_room(const ClusterMap& map, const Demand& demand, NodeId without = {});
[[nodiscard]] std::optional<Failure> refusal_of_growth(const ClusterMap& map, const Demand& more);
[[nodiscard]] std::optional<Failure> refusal_of_drain(const ClusterMap& map, NodeId host);

}  // namespace libraft::placement
