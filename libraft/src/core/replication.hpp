// The leader's side of log replication (thesis §3.5, §10.2.1).
#pragma once

#include "core/context.hpp"

#include <libraft/core.hpp>

#include <cstddef>

namespace libraft::core {

/// A message to a relayed follower has at most this fraction of CoreOptions::append_bytes_max: 256 KiB by default,
/// which take 0.1 s at 20 Mbit/s.
inline constexpr std::size_t kRelayedAppendFraction = 4;

/// Appends commands to the log, or reports why they are refused.
void on_propose(Context& context, const Propose& request);
void on_append_entries_reply(Context& context, const Routing& route, const AppendEntriesReply& answer);
/// Sends entries that were read from storage to the follower that needs them. Returns false if they were read for
/// another reason.
bool on_log_read_for_follower(Context& context, const LogRead& read);
void on_peer_changed(Context& context, const PeerChanged& change);

/// Sends new entries to each follower, as far as its window allows.
void replicate(Context& context);
/// Lets idle followers know what is committed: at once if reads wait for it there, otherwise soon. Usually, the next
/// append comes first and tells them without an extra message.
void announce_commit(Context& context);
/// Asks all members to confirm that this node still leads (§6.4).
void send_read_round(Context& context);
/// Sends a heartbeat to all members and arms the timer of the next one.
void send_heartbeats(Context& context);

}  // namespace libraft::core
