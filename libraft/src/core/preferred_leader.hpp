// Brings leadership to Policy::preferred_leader, by an early election or by a transfer (thesis §3.10).
//
// The waits are on the clock of the driver, so they also pass during quiescence.
#pragma once

#include "core/context.hpp"

namespace libraft::core {

/// At the start: lets the preferred node wait for VotersAnswered.
void begin_preference(State& state);
/// On the preferred node, once after its start: all voters are up and none leads, so the election timeout expires now.
void on_voters_answered(Context& context);
/// After each event: notes whether the preferred node leads, and whether it does so well.
void watch_preferred_leader(Context& context);

/// On another leader, with each heartbeat: asks for a transfer once the preferred node has been fit for a while.
void consider_handover(Context& context);
/// Returns true if this node leads and will ask for a transfer soon.
[[nodiscard]] bool is_handover_near(const Context& context);

}  // namespace libraft::core
