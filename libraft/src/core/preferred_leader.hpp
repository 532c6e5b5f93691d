// Brings leadership to the voter of the highest rank, by an early election or by a transfer (thesis §3.10). The rank is
// the priority of a voter; among equal ones, CoreStart::preferred_leader is the highest. No vote depends on it.
//
// The waits are on the clock of the driver, so they also pass during quiescence.
#pragma once

#include "core/context.hpp"

namespace libraft::core {

/// At the start: lets the node of the highest rank wait for VotersAnswered.
void begin_preference(State& state);
/// On that node, once after its start: all voters are up and none leads, so the election timeout expires now.
void on_voters_answered(Context& context);
void on_preference_changed(Context& context, NodeId leader);
/// After each event: notes whether a node of a higher rank leads, and whether it does so well.
void watch_preferred_leader(Context& context);
/// The entries of this leader do not arrive. For a while, its rank gets it neither a transfer nor an early election.
void distrust(Context& context, NodeId leader);
/// The ranks have changed, so earlier transfers no longer count.
void reset_preference(Context& context);
/// This node campaigns because its leader has asked. It does not undo that at once, unless it has the priority zero.
void on_taken_over(Context& context);

/// On a leader, with each heartbeat: asks for a transfer once a voter of a higher rank has been available for a while.
void consider_handover(Context& context);
/// Returns true if this node leads and will ask for a transfer soon.
[[nodiscard]] bool is_handover_near(const Context& context);

}  // namespace libraft::core
