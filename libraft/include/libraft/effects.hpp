// The effects of a core: what the driver must do after a step.
#pragma once

#include <libraft/entry.hpp>
#include <libraft/message.hpp>
#include <libraft/storage.hpp>
#include <libraft/types.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <system_error>
#include <vector>

namespace libraft {

/// @addtogroup drive_the_core
/// @{

/// Write this to the storage, then pass Persisted.
///
/// Write the batches in the order of their ids. You may merge several into one write. `Persisted` with the id of a
/// batch covers all batches before it too.
struct PersistBatch {
  PersistId id;  ///< the id, one higher than that of the batch before
  /// If set, first make this snapshot the newest one with Storage::publish. It was saved or received before.
  std::optional<SnapshotMeta> publish;
  std::optional<HardState> hard_state;    ///< see WriteBatch::hard_state
  std::optional<LogIndex> truncate_from;  ///< see WriteBatch::truncate_from
  std::optional<LogId> new_start;         ///< see WriteBatch::new_start
  Entries entries;                        ///< see WriteBatch::entries

  friend bool operator==(const PersistBatch&, const PersistBatch&) = default;
};

/// Send this message, but not before the write `after` is durable.
///
/// If a later batch contains a hard state with a higher term than the message, drop the message before you write that
/// batch. The message is outdated then, and the node must not speak for two terms.
struct Outgoing {
  Message message;  ///< the message; add the cluster, the group and the incarnation of this node to its route
  PersistId after;  ///< the write that must be durable first; zero if there is none

  friend bool operator==(const Outgoing&, const Outgoing&) = default;
};

/// Read entries from the storage, then pass LogRead. The entries are durable.
struct ReadLog {
  RequestId id;               ///< the id for the LogRead
  LogIndex first;             ///< the first entry
  LogIndex last;              ///< the last entry
  std::size_t bytes_max = 0;  ///< the limit in bytes (see charged_bytes()); return at least one entry

  friend bool operator==(const ReadLog&, const ReadLog&) = default;
};

/// Take a snapshot of the state machine, then pass SnapshotSaved.
///
/// Capture the state when the state machine has applied `last` and nothing after it.
struct TakeSnapshot {
  LogId last;                     ///< the last entry that the snapshot covers
  ConfigurationAt configuration;  ///< the members at `last`

  friend bool operator==(const TakeSnapshot&, const TakeSnapshot&) = default;
};

/// Read a part of a snapshot and send it in an InstallSnapshot. If that fails, pass SnapshotSendFailed.
struct SendSnapshotChunk {
  NodeId to;                  ///< the follower
  Term term;                  ///< the term for the InstallSnapshot
  SnapshotMeta meta;          ///< the snapshot
  std::uint64_t offset = 0;   ///< the position of the part in bytes
  std::size_t bytes_max = 0;  ///< the maximum length of the part in bytes
  PersistId after;            ///< the write that must be durable first; see Outgoing::after

  friend bool operator==(const SendSnapshotChunk&, const SendSnapshotChunk&) = default;
};

/// Store a part of a snapshot that the leader sent, then pass SnapshotChunkStored.
///
/// More parts can follow before the first one is stored. Store them in order. A part at offset zero begins a new
/// snapshot; give up any other unfinished one. After the last part, check the size and the digest and make the snapshot
/// durable.
///
/// If the storage still has the beginning of the same snapshot from an earlier transfer, skip the first part, and
/// report the number of bytes that are there. The leader then continues after them.
struct StoreSnapshotChunk {
  InstallSnapshot chunk;  ///< the message with the part

  friend bool operator==(const StoreSnapshotChunk&, const StoreSnapshotChunk&) = default;
};

/// Replace the state of the state machine with the newest snapshot, then pass EntriesApplied.
struct RestoreSnapshot {
  SnapshotMeta meta;  ///< the snapshot

  friend bool operator==(const RestoreSnapshot&, const RestoreSnapshot&) = default;
};

/// The result of a Propose event.
///
/// On success, the commands became the entries `first`, `first` + 1 and so on, all in the current term. They are not
/// committed yet. If `apply` later contains an entry with the same LogId, the command succeeded.
struct ProposalOutcome {
  std::error_code error;  ///< the reason why nothing was appended; zero on success
  LogId first;            ///< the entry of the first command
  std::size_t count = 0;  ///< the number of commands

  friend bool operator==(const ProposalOutcome&, const ProposalOutcome&) = default;
};

/// The result of a ChangeRequested event.
///
/// On success, the log contains a configuration with the goal. The leader, and each later leader, works towards it. The
/// change is complete when a configuration without a goal is committed. Another request can replace the goal before.
struct ChangeOutcome {
  RequestId id;           ///< the id of the request
  std::error_code error;  ///< the reason why nothing was changed; zero on success

  friend bool operator==(const ChangeOutcome&, const ChangeOutcome&) = default;
};

/// The result of a ReadIndexRequested event.
///
/// When the state machine has applied `index`, it reflects every write that was acknowledged before the request.
struct ReadOutcome {
  RequestId id;           ///< the id of the request
  std::error_code error;  ///< the reason why the read cannot be confirmed; zero on success
  LogIndex index;         ///< read after this entry is applied

  friend bool operator==(const ReadOutcome&, const ReadOutcome&) = default;
};

/// The result of a TransferRequested event.
struct TransferOutcome {
  RequestId id;  ///< the id of the request
  /// Zero if another node took over, or if this node was the target itself. The id of the new leader may not be known
  /// yet.
  std::error_code error;

  friend bool operator==(const TransferOutcome&, const TransferOutcome&) = default;
};

/// Reports that a node has lost log entries that it had acknowledged, because its disk was replaced or did not keep
/// them.
///
/// There is nothing to do: the leader sends the entries again. But write a warning to your log, because Raft relies on
/// disks that keep what they have written. The leader reports every loss that it notices. The node that lost entries
/// can report this itself if the leader says that they were committed. It does so once after each start.
struct EntriesLost {
  NodeId node;            ///< the node that lost entries
  LogIndex acknowledged;  ///< the last entry that the node had acknowledged
  LogIndex kept;          ///< the last entry that the node may still have

  friend bool operator==(const EntriesLost&, const EntriesLost&) = default;
};

/// Reports that the core refused a message of another node. There is nothing to do but to warn the operator.
struct PeerRefused {
  /// Why the message was refused.
  enum class Reason {
    second_disk,      ///< two running nodes have the same id, and the cluster has recorded the disk of the other one
    another_cluster,  ///< the sender belongs to a cluster that started anew with the same id
  };
  NodeId node;                          ///< the sender
  Incarnation incarnation;              ///< the incarnation of its storage
  Reason reason = Reason::second_disk;  ///< why

  friend bool operator==(const PeerRefused&, const PeerRefused&) = default;
};

/// Everything that a driver must do after one call of Core::step.
///
/// Use one object for all steps, because it keeps its memory. The page docs/internals/driving_the_core.md lists the
/// duties of a driver.
struct Effects {
  std::optional<PersistBatch> persist;               ///< what to write
  std::vector<Outgoing> messages;                    ///< the messages to send, in this order
  std::vector<ReadLog> log_reads;                    ///< the entries to read from the storage
  std::optional<RestoreSnapshot> restore;            ///< the snapshot to restore; do it before `apply`
  std::vector<Entries> apply;                        ///< the committed entries to apply, in this order
  std::optional<TakeSnapshot> take_snapshot;         ///< the snapshot to take; do it after `apply`
  std::vector<SendSnapshotChunk> snapshot_sends;     ///< the parts of snapshots to read and send
  std::optional<StoreSnapshotChunk> snapshot_store;  ///< the part of a snapshot to store
  std::optional<ProposalOutcome> proposal;           ///< the result of the Propose event of this step
  std::vector<ChangeOutcome> changes;                ///< the changes of members that were accepted or refused
  std::vector<ReadOutcome> reads;                    ///< the reads that completed in this step
  std::vector<TransferOutcome> transfers;            ///< the transfers of leadership that completed in this step
  std::optional<EntriesLost> entries_lost;           ///< a loss of entries to warn about
  std::optional<PeerRefused> refused;                ///< a refused node to warn about
  /// After a torn write, the node no longer waits for these voters. Log an error: a write is lost if only they have it.
  std::vector<NodeId> voters_given_up = {};

  /// Removes all effects and keeps the memory of the vectors.
  void clear() {
    persist.reset();
    messages.clear();
    log_reads.clear();
    restore.reset();
    apply.clear();
    take_snapshot.reset();
    snapshot_sends.clear();
    snapshot_store.reset();
    proposal.reset();
    changes.clear();
    reads.clear();
    transfers.clear();
    entries_lost.reset();
    refused.reset();
    voters_given_up.clear();
  }

  friend bool operator==(const Effects&, const Effects&) = default;
};

/// @}

}  // namespace libraft
