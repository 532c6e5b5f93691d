// Elections on a node whose log may lack entries that it has acknowledged.
//
// A vote protects committed entries only because the voter compares the candidate's log with all that it has
// acknowledged (thesis §3.6.1). So a node that lost entries votes as if it still had them (Alagappan et al.,
// "Protocol-Aware Recovery for Consensus-Based Storage", FAST 2018, §3.4). grace_period.hpp limits the wait.
#pragma once

#include "core/context.hpp"

namespace libraft::core {

/// Takes over the loss that the storage has reported at the start.
void begin_loss(Context& context, const LogLoss& loss);
/// Returns the oldest end of a log that gets the vote of this node. That includes its own log.
[[nodiscard]] LogId vote_floor(const State& state);
/// Returns the same for pre-votes. They ignore a suspicion, because a later term is needed to end it.
[[nodiscard]] LogId pre_vote_floor(const State& state);

/// Notes that the log of `voter` ended with `last` or before when its term was `term`.
void on_log_shown(Context& context, const Disk& voter, Term term, LogId last);
/// Notes which entries the leader of the current term expects in this log.
void on_log_named(Context& context, const AppendEntries& request);
/// Ends the loss and the suspicion if the log has caught up.
void settle_loss(Context& context);

/// Returns true if a leader that has the entry `of_leader` lacks CoreStart::stored_commit, and reports that in the
/// effects. The node must then keep its log.
[[nodiscard]] bool contradicts_stored_commit(Context& context, LogId of_leader);

}  // namespace libraft::core
