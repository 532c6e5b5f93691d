// Handing leadership over (thesis §3.10).
#pragma once

#include "core/context.hpp"

#include <libraft/core.hpp>

namespace libraft::core {

void on_transfer_requested(Context& context, const TransferRequested& request);
/// The cluster has removed this leader: hands leadership to the most advanced voter, or steps down.
void hand_over(Context& context);
/// Begins a transfer to a voter that keeps up and is not impaired. Returns false if there is none.
bool offer_leadership(Context& context);
/// On a leader: asks the target to campaign once it has the whole log, and repeats the request every heartbeat
/// interval. Fails the transfer at its deadline, or when its target is no longer a voter.
void advance_transfer(Context& context);

void on_timeout_now(Context& context, const Routing& route);
/// After each event: campaigns if the leader has asked for that, and the state machine has caught up.
void advance_takeover(Context& context);

}  // namespace libraft::core
