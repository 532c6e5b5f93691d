// The gating of campaigns: keeps the groups of a host from campaigning all at once, and from splitting their votes.
//
// The thesis avoids split votes by random timeouts (§3.4), which fail if they are not much longer than a round trip
// (§9.2). That happens when a process with thousands of leaders dies. These rules only delay a timeout or drop a
// pre-vote, so safety does not depend on them (§3.9). A node that waits still votes and follows a leader. A transfer of
// leadership begins with a message (§3.10), and so needs no permit.
#pragma once

#include "core/context.hpp"

namespace libraft::core {

/// Returns true if the election timeout has expired and the node may act on it. Otherwise, it may ask for a permit.
[[nodiscard]] bool is_campaign_due(Context& context);
void on_campaign_permitted(Context& context);
/// The node has granted a pre-vote, and waits while the other one campaigns.
void yield_to_candidate(Context& context);
/// After each event: releases a permit that the node no longer needs.
void settle_gate(Context& context);
/// Ends the wait or the campaign, and releases the permit.
void reset_gate(Context& context);

/// Returns true for a pre-vote that this node drops, because its own one comes first.
[[nodiscard]] bool is_rival_pre_vote(const Context& context, const Message& message);

}  // namespace libraft::core
