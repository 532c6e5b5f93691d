// How long a node that suspects a torn write waits for the voters that are away.
//
// By default it waits for ever, as in Alagappan et al. (FAST 2018, §3.4). Only a person, or a finite
// CoreOptions::torn_write_patience, trades a possible loss for availability. The grace period then has a clock of its
// own, which runs only while a quorum answers. It begins again while a voter that is present may have a newer log than
// any that the node knows. See docs/decisions/0024-each-write-has-its-own-pages.md.
//
// All functions do nothing without a suspicion.
#pragma once

#include "core/context.hpp"

namespace libraft::core {

/// Makes the grace period of this suspicion short. A later suspicion begins with that of the options.
void accept_loss(State& state);
/// Lets the grace period begin, or begin again.
void renew_grace_period(State& state);
/// Advances the clock of the grace period if `message` completes a quorum.
void on_heard(Context& context, const Message& message);
/// Notes that `node` is present, and that its log ends with `last` or before.
void on_present(State& state, const Disk& node, LogId last);
/// Notes that `voter` has refused a pre-vote. If it does not campaign, that is the only sign of a newer log.
void on_refused_by(State& state, const Disk& voter);
/// Notes that `voter` repairs a log that reaches `entry`.
void on_log_under_repair(State& state, const Disk& voter, LogId entry);

[[nodiscard]] bool is_grace_period_over(const State& state);
/// If the grace period is over, gives up the voters that are away. The suspicion ends unless a node that is present has
/// shown a newer log.
void end_grace_period(Context& context);

}  // namespace libraft::core
