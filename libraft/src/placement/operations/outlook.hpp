// What an operation will do, and how far it has come.
#pragma once

#include "base/expected.hpp"
#include "placement/operations/operations.hpp"

#include <libraft/export.hpp>
#include <libraft/moves.hpp>

#include <cstdint>
#include <vector>

namespace libraft::placement {

/// Returns the moves that a Remove or a Rebalance would make if each succeeded, or its refusal.
[[nodiscard]] LIBRAFT_EXPORT Expected<std::vector<ReplicaMove>> dry_run(Operation operation, const ClusterMap& map);
/// Estimates how many moves a rebalance has yet to begin.
[[nodiscard]] std::uint64_t later_moves(const ClusterMap& map);
/// The map tells only what is left. So this counts on from `before`, the last result on this host.
[[nodiscard]] LIBRAFT_EXPORT std::vector<PlacementWork> work_of(const ClusterMap& map,
                                                                const std::vector<PlacementWork>& before);

}  // namespace libraft::placement
