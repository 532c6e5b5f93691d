// The events that a driver, the code that runs a core, passes to it.
#pragma once

#include <libraft/bytes.hpp>
#include <libraft/entry.hpp>
#include <libraft/message.hpp>
#include <libraft/transport.hpp>
#include <libraft/types.hpp>

#include <cstdint>
#include <optional>
#include <system_error>
#include <variant>
#include <vector>

namespace libraft {

/// @addtogroup drive_the_core
/// @{

/// Time has passed. Pass this event at the time that Core::next_deadline() returns. At any other time, it does no harm.
struct TimeAdvanced {};

/// A message has arrived for this node.
///
/// The driver has already checked that the cluster, the group and the receiver in its route are those of this node.
struct MessageReceived {
  Message message;  ///< the message
};

/// Writes are durable. Answers PersistBatch.
struct Persisted {
  PersistId upto;  ///< this write and all writes before it are durable
  /// The padding that the storage has written since the last Persisted. It counts toward the size of the log.
  std::uint64_t padding_bytes = 0;
};

/// Entries were read from the log. Answers ReadLog.
struct LogRead {
  RequestId id;           ///< the id of the ReadLog
  std::error_code error;  ///< the reason why there are no entries; zero on success
  Entries entries;        ///< at least one entry, starting at `ReadLog::first`; it may be only a part of the range
};

/// The state machine has applied entries, or restored a snapshot.
struct EntriesApplied {
  LogIndex upto;  ///< the last entry that is applied
};

/// A client proposes commands. The core appends all of them or none. The result is in `Effects::proposal`.
struct Propose {
  std::vector<Bytes> commands;       ///< the commands, each of which becomes one entry
  std::optional<Term> only_in_term;  ///< if set, any other term results in `errc::wrong_term`
};

/// The leader is asked to change the members (thesis §4). The result appears later in `Effects::changes`.
struct ChangeRequested {
  RequestId id;     ///< an id for the ChangeOutcome
  Membership goal;  ///< the members after the change; their incarnations are ignored
  /// If set, the change is refused unless the newest configuration is the one of this log entry.
  std::optional<LogId> only_after;
  /// Accepts a goal even if half or more of its voters are members that do not answer now.
  bool allow_silent_majority = false;
  /// If set, the leader makes this change instead, and ignores `goal`.
  std::optional<MemberUpdate> update = {};

  friend bool operator==(const ChangeRequested&, const ChangeRequested&) = default;
};

/// A client wants a linearizable read (Ongaro's thesis, §6.4). The result appears later in `Effects::reads`.
struct ReadIndexRequested {
  RequestId id;  ///< an id for the ReadOutcome
};

/// The leader is asked to hand over its leadership (thesis §3.10). The result appears later in `Effects::transfers`.
struct TransferRequested {
  RequestId id;                  ///< an id for the TransferOutcome
  std::optional<NodeId> target;  ///< the new leader; nullopt selects the most up-to-date follower
  /// The transfer fails after this time. During the transfer, the leader refuses proposals, so a long timeout costs
  /// availability. Zero stands for one election timeout (§3.10).
  Duration timeout = Duration::zero();
};

/// The user asks for a snapshot now, whatever the options say.
struct SnapshotRequested {};

/// A snapshot was written, or could not be written. Answers TakeSnapshot.
///
/// `errc::no_snapshot` says that the state machine has no snapshots. The core then keeps its log, and the size of the
/// log causes no further TakeSnapshot. A SnapshotRequested still does.
struct SnapshotSaved {
  std::error_code error;  ///< zero if the snapshot is durable; it is not the newest one until it is published
  SnapshotMeta meta;      ///< the snapshot, with its size and digest
};

/// A received chunk of a snapshot was stored, or could not be stored. Answers StoreSnapshotChunk.
///
/// After an error, the leader sends the snapshot again from the beginning.
struct SnapshotChunkStored {
  std::error_code error;          ///< zero if the chunk is stored
  LogId last;                     ///< the last entry of the snapshot
  std::uint64_t next_offset = 0;  ///< the number of bytes stored; equal to `meta.size` if complete and verified
};

/// A chunk of a snapshot could not be read and sent. Answers SendSnapshotChunk; success needs no answer.
struct SnapshotSendFailed {
  NodeId to;   ///< the follower
  LogId last;  ///< the last entry of the snapshot
};

/// The transport reported a change of the connection to a peer.
struct PeerChanged {
  NodeId peer;      ///< the peer
  PeerEvent event;  ///< the change
};

/// This node must not lead any more, for example because its disk has stalled. If it is the leader, it steps down.
struct StepDownRequested {};

/// One event for Core::step.
using Event = std::variant<TimeAdvanced, MessageReceived, Persisted, LogRead, EntriesApplied, Propose, ChangeRequested,
                           ReadIndexRequested, TransferRequested, SnapshotRequested, SnapshotSaved, SnapshotChunkStored,
                           SnapshotSendFailed, PeerChanged, StepDownRequested>;

/// @}

}  // namespace libraft
