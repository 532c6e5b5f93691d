// The planner chooses the hosts of groups. Observations go in and commands come out: it has no clock, thread, callback
// or file. It runs on the leader of the placement group, outside of the state machine, so that a later release may
// choose differently. docs/internals/planner.md lists its rules.
#pragma once

#include "placement/map/cluster_map.hpp"

#include <libraft/export.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <vector>

namespace libraft::placement {

/// The replicas that move to one host at the same time. Each may need two handovers, and the writes of its group wait
/// while those share the processor with all others.
inline constexpr std::size_t kIncomingMovesMax = 128;
/// No further move to a host begins while this many bytes are on their way to it.
inline constexpr std::uint64_t kIncomingBytesMax = 256u << 20;
/// The voters of the placement group. All other hosts are its learners.
inline constexpr std::size_t kPlacementVotersMax = 5;

/// What the leader observes besides the map. A host that has only just fallen silent is neither up nor down.
struct Liveness {
  std::set<NodeId> up;
  std::set<NodeId> down;
  std::set<NodeId> impaired = {};     ///< or stopping; these may be up, and then count for a quorum
  std::set<NodeId> full = {};         ///< those of `impaired` that have no space
  std::set<NodeId> dead = {};         ///< those of `down` that the planner replaces
  std::set<NodeId> unreachable = {};  ///< a crash shows here at once, but so does a single broken link
  std::set<NodeId> strangers = {};    ///< a host of another cluster answers in their place
  bool may_replace = false;           ///< the voters of GroupEntry::useless
  bool may_retry = false;             ///< a rebalance may return to the hosts that have failed to join a group
  bool is_dry_run = false;            ///< no limit spreads the moves over several rounds
};

/// Returns the next commands: for new groups, for drains and dead hosts, for groups with too few voters, and for a
/// rebalance. `own` has the members of the placement group. No move takes a voter away without adding one, unless the
/// user has asked for fewer. It looks at settled groups only during a rebalance, or while it relieves a host.
[[nodiscard]] LIBRAFT_EXPORT std::vector<Command> plan(const ClusterMap& map, const Liveness& hosts,
                                                       const Configuration& own);

/// Returns the commands that let groups grow with their cluster, up to kDefaultReplicas. They concern each group that
/// has as many voters as the placement group and one on each host with replicas, and each without a number of voters.
[[nodiscard]] LIBRAFT_EXPORT std::vector<Command> plan_growth(const ClusterMap& map, std::size_t own_voters);

/// Returns the members to which the placement group should change, if any.
[[nodiscard]] LIBRAFT_EXPORT std::optional<Membership> plan_own_members(const ClusterMap& map, const Liveness& hosts,
                                                                        const Configuration& own);

}  // namespace libraft::placement
