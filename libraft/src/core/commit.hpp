// The commit index, and committed entries on their way to the state machine (thesis §3.5, §3.6.2).
#pragma once

#include "core/context.hpp"

#include <libraft/core.hpp>

namespace libraft::core {

/// Raises the commit index; a lower one changes nothing.
void commit_up_to(Context& context, LogIndex index);
/// On a leader: commits the entries that are durable on a quorum, up to one of the current term (§3.6.2).
void advance_commit(Context& context);
/// Hands committed entries to the state machine, as far as bounds allow.
void hand_out_committed(Context& context);

void on_entries_applied(Context& context, const EntriesApplied& done);
/// On a leader: proposals that are applied and on its own disk no longer count against their bound.
void release_proposals(State& state);
/// Hands out entries that were read from storage. Returns false if they were read for another reason.
bool on_log_read_for_apply(Context& context, const LogRead& read);

}  // namespace libraft::core
