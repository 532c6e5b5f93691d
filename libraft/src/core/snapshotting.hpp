// Taking, sending and receiving snapshots, and compacting the log (thesis §5).
#pragma once

#include "core/context.hpp"

#include <libraft/core.hpp>

namespace libraft::core {

/// Writing a snapshot up to this size costs about as much as the sync after it. So it may be taken after
/// `snapshot_after_entries`, however small these entries are.
inline constexpr std::uint64_t kSmallSnapshotBytes = 64u << 10;

// Snapshots of this node.
/// Takes a snapshot if the options or the user ask for one.
void maybe_take_snapshot(Context& context);
void on_snapshot_requested(Context& context);
void on_snapshot_saved(Context& context, const SnapshotSaved& saved);
/// Handles a snapshot that became durable: compacts the log, or restores the state machine.
void on_snapshot_persisted(Context& context, PersistId upto);

// Sending, on a leader.
void begin_snapshot_transfer(Context& context, Progress& progress);
/// Sends the next parts of the snapshot, as far as the options allow.
void send_snapshot_chunks(Context& context, NodeId to, Progress& progress);
/// Goes back to what the follower has stored if parts or their replies were lost.
void repeat_snapshot_chunks(Context& context, Progress& progress);
void on_install_snapshot_reply(Context& context, const Routing& route, const InstallSnapshotReply& answer);
void on_snapshot_send_failed(Context& context, const SnapshotSendFailed& failed);
void on_snapshot_offered(Context& context, const SnapshotOffered& offer);
void on_snapshot_permitted(Context& context, NodeId follower);

// Receiving from the leader of the current term.
void on_install_snapshot(Context& context, const Routing& route, const InstallSnapshot& request);
void on_snapshot_chunk_stored(Context& context, const SnapshotChunkStored& stored);

}  // namespace libraft::core
