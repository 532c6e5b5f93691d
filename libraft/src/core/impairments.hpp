// What the core makes of impaired nodes: who can serve, and who must not campaign.
#pragma once

#include "core/state.hpp"

namespace libraft::core {

/// Returns true if the follower has answered within an election timeout.
[[nodiscard]] inline bool is_active(const State& state, const Progress& progress) {
  return state.timers.now - progress.heard_at() < state.options.election_timeout;
}
[[nodiscard]] bool is_behind(const State& state, const Progress& progress);
/// See PeerProgress::impairment.
[[nodiscard]] Impairment impairment_of(const State& state, const Progress& progress);

/// Returns true if the storage or the state machine of this node has been stalled for too long.
[[nodiscard]] bool is_stuck(const State& state);
/// Returns true if this node must neither campaign nor take over.
[[nodiscard]] inline bool is_unfit_to_lead(const State& state) {
  return is_stuck(state) || state.health.is_stopping;
}
/// CoreOptions::commit_stall_max, with its lower limit.
[[nodiscard]] Duration commit_patience(const CoreOptions& options);
/// See CoreStatus::is_replication_stalled.
[[nodiscard]] bool is_replication_stalled(const State& state);
/// Returns true if the other voters that answer and announce no impairment are a quorum.
[[nodiscard]] bool can_others_lead(const State& state, const Leader& leader);
/// Returns true if this leader has no space, or needs a voter without space for its quorum.
[[nodiscard]] bool lacks_space(const State& state, const Leader& leader);

}  // namespace libraft::core
