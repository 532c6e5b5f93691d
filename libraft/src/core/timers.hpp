// Deadlines of elections, heartbeats and quorum checks, and the random numbers behind them.
#pragma once

#include "core/context.hpp"

namespace libraft::core {

/// Returns a random number, the same ones for the same seed.
[[nodiscard]] std::uint64_t draw(RandomState& random);
/// Draws a new election timeout, uniform in [1x, 2x) (thesis §3.4).
void arm_election(Context& context);
void note_leader_lost(Context& context);
/// A voter has answered a pre-vote.
void note_round_trip(Context& context);
/// Returns true shortly after the connection of this term's leader was lost.
[[nodiscard]] bool is_failover(const Context& context);
/// If the leader's connection was lost, begins the next election soon. The voters take turns in the order of their
/// priorities, so that they do not split the votes.
void hurry_election(Context& context);
/// On a leader: returns the shortest heartbeat interval among its own and those of the followers that answer.
[[nodiscard]] Duration heartbeat_interval(Context& context);
/// On a leader: sets the deadline of the next heartbeat.
void arm_heartbeat(Context& context);
/// On a leader: sets the deadline at which it steps down unless a quorum answers again (§6.2).
void arm_quorum_check(Context& context);
void stop_timers(Context& context);

/// Notes that the leader of this term has sent a message.
void leader_heard(Context& context);
/// Returns true if a message of this term's leader may be from before the end of its process, because its connection
/// was lost less than a round trip ago. The first pre-vote measures that.
[[nodiscard]] bool is_last_word(const Context& context);
/// Returns true if a message from the leader arrived within the minimum election timeout. The node then ignores
/// candidates (§4.2.3).
[[nodiscard]] bool is_leader_recent(const Context& context);

[[nodiscard]] TimePoint next_deadline(const State& state);

/// Returns when the rank of this node counts again. See distrust() in preferred_leader.hpp.
[[nodiscard]] TimePoint trusted_at(const State& state, NodeId id);

}  // namespace libraft::core
