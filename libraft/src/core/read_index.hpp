// Linearizable reads without a log write (thesis §6.4).
#pragma once

#include "core/context.hpp"

#include <libraft/core.hpp>

namespace libraft::core {

void on_read_index_requested(Context& context, const ReadIndexRequested& request);

/// On a leader: completes the reads whose round a quorum has confirmed, and begins the next round if reads wait.
/// Returns true if a round has begun and must be sent to the followers.
bool advance_reads(Context& context);
/// Handles the reads of another member.
void on_read_index(Context& context, const Routing& route, const ReadIndex& request);

/// On a follower: asks the leader to confirm the reads that wait. Repeats the request if it may be lost.
void forward_reads(Context& context);
void on_read_index_reply(Context& context, const ReadIndexReply& answer);

}  // namespace libraft::core
