// The one view of a follower. Transfers, priorities, changes of members and the status all judge it by these functions.
//
// The thesis asks only for an up-to-date log (§3.10, §4.2.1). The other facts affect liveness, and no election.
#pragma once

#include "core/context.hpp"

#include <libraft/status.hpp>

namespace libraft::core {

[[nodiscard]] Availability availability_of(const State& state, NodeId id, const Progress& progress);
/// Returns true if the follower answers, and will still do so when only `members` are left.
[[nodiscard]] bool stays_reachable(const State& state, NodeId id, const Progress& progress, const Membership& members);
/// Returns true if the state machine of a follower that has caught up works too, so that it can get a vote.
[[nodiscard]] bool can_serve(const State& state, const Progress& progress);

/// Returns the member through which the requests to `peer` pass, or zero.
[[nodiscard]] NodeId relay_of(const State& state, NodeId peer);
void on_detour(State& state, const Detour& detour);

/// After each event: measures how far the state machine of this node is behind, which its replies announce.
void watch_state_machine(Context& context);
/// Returns true if this node has yet to apply a committed entry, or one up to `expected`.
[[nodiscard]] bool has_backlog(const State& state, LogIndex expected);

}  // namespace libraft::core
