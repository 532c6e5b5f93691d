// Core: the Raft protocol without threads, clocks, disks or sockets. Most users want raft_node.hpp instead.
#pragma once

#include <libraft/bytes.hpp>
#include <libraft/configuration.hpp>
#include <libraft/core_start.hpp>
#include <libraft/entry.hpp>
#include <libraft/error.hpp>
#include <libraft/export.hpp>
#include <libraft/message.hpp>
#include <libraft/options.hpp>
#include <libraft/status.hpp>
#include <libraft/storage.hpp>
#include <libraft/transport.hpp>
#include <libraft/types.hpp>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <system_error>
#include <variant>
#include <vector>

namespace libraft {

/// @cond
class Core;
namespace core {
struct State;
const State& state_of(const Core& core);
}  // namespace core
/// @endcond

/// @addtogroup drive_the_core
/// @{

// Events: the inputs of a core.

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

/// How well the parts around a core work; see Core::set_health.
struct Health {
  /// The node announces it to its leader. With Impairment::no_space, a leader refuses commands. The core detects
  /// Impairment::stalled_replication itself.
  Impairment impairment = Impairment::none;
  /// True if the impairment has lasted too long. A leader then hands over if another voter works. Unless it only
  /// lacks space, the node does not campaign.
  bool is_lasting = false;
  /// Set it while space is short. The core then keeps at most this many bytes of entries that a snapshot covers.
  std::optional<std::uint64_t> trailing_bytes_max = {};
  /// True once the node has begun to stop. It announces that to its leader, and neither campaigns nor takes over.
  bool is_stopping = false;

  friend bool operator==(const Health&, const Health&) = default;
};

// Passive events only tell the core a fact. They cause no write and no message of Raft: what follows from them happens
// with the next other event. An auxiliary RPC in a MessageReceived is passive too, and only wakes the core.

/// See Core::set_health.
struct HealthChanged {
  Health health;  ///< the new health
};
/// See Core::note_repair.
struct PeerRepairing {
  NodeId node;              ///< the node under repair
  Incarnation incarnation;  ///< the incarnation of its storage
  LogId entry;              ///< an entry that its log reaches
};
/// See Core::accept_loss.
struct LossAccepted {};
/// See Core::hurry_commit.
struct CommitAwaited {
  NodeId follower;  ///< the node of the client
  LogIndex index;   ///< the entry for which it waits
};
/// See Core::send_snapshot.
struct SnapshotOffered {
  NodeId follower;        ///< the follower
  SnapshotMeta snapshot;  ///< the snapshot to send instead
};
/// See Core::set_snapshot_cost.
struct SnapshotCostChanged {
  std::uint64_t bytes = 0;  ///< the size with which the last snapshot counts
};
/// The driver no longer drops the chunks for a follower, so the transfer begins again without a pause.
struct SnapshotPermitted {
  NodeId follower;  ///< the follower
};
/// The permit that Effects::permit asked for is granted.
struct CampaignPermitted {};
/// All voters have answered this node since its start. If it has the highest rank and no leader, it campaigns now.
struct VotersAnswered {};
/// The driver has no more input. Only this event makes a core quiescent.
struct RoundEnded {
  bool is_busy = false;  ///< another part of the node waits for a peer or for the timers of the core
};
/// Replaces CoreStart::preferred_leader. A quiescent leader follows it when it next wakes.
struct PreferenceChanged {
  NodeId leader;  ///< the preferred leader
};
/// See RaftNode::set_options.
struct LiveOptionsChanged {
  LiveOptions change;  ///< the new values; the resulting options must be valid
};
/// See RaftNode::hold_log.
struct LogHeld {
  LogIndex from;  ///< the first entry to keep
};
/// The driver has measured committed entries whose size the storage did not know.
struct LogMeasured {
  LogIndex after;                ///< the entry before the first one
  LogIndex last;                 ///< the last one
  std::uint64_t data_bytes = 0;  ///< the size of their data
};
/// The requests to a peer now pass through another member, or no longer.
struct Detour {
  NodeId peer;  ///< the peer
  NodeId via;   ///< the other member; zero for the direct way

  friend bool operator==(const Detour&, const Detour&) = default;
};
/// The driver gives this core up. Its transport may go on, so a leader that may be quiescent probes its followers.
struct Closing {};

/// One event for Core::step.
using Event = std::variant<TimeAdvanced, MessageReceived, Persisted, LogRead, EntriesApplied, Propose, ChangeRequested,
                           ReadIndexRequested, TransferRequested, SnapshotRequested, SnapshotSaved, SnapshotChunkStored,
                           SnapshotSendFailed, PeerChanged, StepDownRequested, HealthChanged, PeerRepairing,
                           LossAccepted, CommitAwaited, SnapshotOffered, SnapshotCostChanged, SnapshotPermitted,
                           CampaignPermitted, VotersAnswered, RoundEnded, PreferenceChanged, LiveOptionsChanged,
                           LogHeld, LogMeasured, Detour, Closing>;

// Effects: the outputs of a core.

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

/// Pass a TransferRequested for a voter of a higher rank, after the proposals that wait.
struct TransferDue {
  NodeId successor;             ///< the voter
  bool is_by_priority = false;  ///< it has a higher priority; otherwise, it is the preferred leader

  friend bool operator==(const TransferDue&, const TransferDue&) = default;
};

/// Everything that a driver must do after one call of Core::step.
///
/// Use one object for all steps, because it keeps its memory. The page docs/internals/driving_the_core.md lists the
/// duties of a driver.
struct Effects {
  /// See CoreStart::gates_campaigns. Each value but `keep` first releases the permit, or leaves the queue for it.
  enum class Permit {
    keep,             ///< nothing changes
    release,          ///< the core needs no permit
    request,          ///< pass CampaignPermitted when the permit is granted
    request_urgently  ///< the same, ahead of the cores that have campaigned in vain
  };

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
  std::optional<TransferDue> handover = {};  ///< the transfer of leadership to begin
  LogId lost_commit = {};                    ///< unless zero, the leader lacks CoreStart::stored_commit: stop the node
  Permit permit = Permit::keep;              ///< what to do with the permit for a campaign
  bool needs_time = false;                   ///< pass a TimeAdvanced, because a passive event has made something due
  bool is_dropped = false;                   ///< the core has treated the message of this step as lost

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
    handover.reset();
    lost_commit = {};
    permit = Permit::keep;
    needs_time = is_dropped = false;
  }

  friend bool operator==(const Effects&, const Effects&) = default;
};

// The core.

/// The protocol state of a node. Reading it is cheap.
struct CoreStatus {
  Role role = Role::follower;    ///< the role in `term`
  Term term;                     ///< the current term
  std::optional<NodeId> vote;    ///< the candidate that this node voted for in `term`
  std::optional<NodeId> leader;  ///< the leader of `term`, if this node knows it
  LogIndex commit;               ///< the last entry that this node knows to be committed
  LogIndex applied;              ///< the last entry that EntriesApplied reported
  LogIndex durable;              ///< the last durable entry of this log; includes a snapshot that is being installed
  LogId log_start;               ///< the log starts after this entry; zero if nothing was ever removed
  LogId log_last;                ///< the last entry of the log, which may not be durable yet
  LogId snapshot;                ///< the last entry that the newest snapshot covers
  bool is_removed = false;       ///< true if the node knows that the cluster has removed it
  /// Configuration::founder of the cluster, once the node knows it to be committed. Store it for CoreStart::founder.
  Incarnation founder = {};
  /// The entries that this log may still lack; see RecoveredState::loss. The node votes as if it had them.
  LogLoss loss = {};
  /// True if the log is empty and the cluster is known to exist. The node then helps to bootstrap no other one.
  bool awaits_cluster = false;
  /// True if this node leads and refuses commands, because it or a majority has no space.
  bool lacks_space = false;
  /// True if this node leads and its entries have not come through for half of CoreOptions::commit_stall_max, or if it
  /// has stepped down for this reason and does not campaign yet.
  bool is_replication_stalled = false;
  Health health = {};  ///< as Core::set_health set it
  /// True if this node leads, and has yet to append a configuration with kOldestClusterVersion and
  /// CoreStart::state_machine_floor, because the cluster is new or its data are old. It refuses proposals with
  /// `errc::overloaded` meanwhile.
  bool awaits_floor = false;

  friend bool operator==(const CoreStatus&, const CoreStatus&) = default;
};

/// The Raft protocol of one node, for programs that bring their own threads, clock, disk and network.
///
/// Most users want RaftNode, which runs a core for them. Use Core directly to embed Raft into an event loop, or to test
/// the protocol.
///
/// A core does no input or output. You pass it an event, such as a message that arrived. It answers with effects, such
/// as entries to write and messages to send. You carry out the effects and report back with further events:
///
/// ```cpp
/// libraft::Effects effects;
/// core.step(now, event, effects);
/// // Write, send and apply what `effects` contains.
/// ```
///
/// The page docs/internals/driving_the_core.md shows a complete driver and lists its duties.
///
/// Section numbers such as §3.4 refer to the thesis of Diego Ongaro, "Consensus: Bridging Theory and Practice".
///
/// **Determinism.** The same options, start, and events produce the same effects, byte for byte. You can copy and
/// compare cores.
///
/// **Thread safety.** Use a core from one thread at a time.
///
/// **Errors.** If the state breaks an invariant, `step` throws InvariantViolation. Destroy the core after that.
class LIBRAFT_EXPORT Core {
 public:
  /// Creates a core. `options` must be valid; see validate().
  Core(const CoreOptions& options, const CoreStart& start);
  /// Copies the whole state.
  Core(const Core&);
  /// Copies the whole state.
  Core& operator=(const Core&);
  /// Moves the state. The other core can then only be assigned to or destroyed.
  Core(Core&&) noexcept;
  /// Moves the state. The other core can then only be assigned to or destroyed.
  Core& operator=(Core&&) noexcept;
  ~Core();

  /// Handles one event and replaces the contents of `out` with the resulting effects.
  ///
  /// `now` is the current time. If it is earlier than in the last call, the core uses the time of the last call.
  /// The messages in `out` use only the kinds and fields of the committed cluster version.
  void step(TimePoint now, const Event& event, Effects& out);

  /// Says how well the storage and the state machine work, from the next step on. It has no effects, so pass a
  /// TimeAdvanced after it. A driver that never calls it has a healthy node.
  void set_health(const Health& health);

  /// Says that another node cannot take part yet, because it repairs a log that reaches `entry`. If that is a voter
  /// with a newer log, CoreOptions::torn_write_patience begins again. It has no effects.
  void note_repair(TimePoint now, NodeId node, Incarnation incarnation, LogId entry);

  /// Stops waiting for absent voters after a torn write, as RaftNode::accept_loss does. It has no effects.
  void accept_loss();

  /// Says that a client on `follower` waits for the entry `index`. The leader then announces its commit at once. It has
  /// no effects.
  void hurry_commit(NodeId follower, LogIndex index);

  /// Makes a leader that is sending a snapshot to `follower` send `snapshot` instead. Use it if the stored snapshots do
  /// not contain the state. `snapshot` must end with an applied entry. It has no effects, so pass a TimeAdvanced.
  void send_snapshot(TimePoint now, NodeId follower, const SnapshotMeta& snapshot);

  /// Makes CoreOptions::snapshot_growth_factor count the last snapshot with at least this size, so that the log keeps
  /// the entries after a snapshot of send_snapshot(). Zero ends this. It has no effects.
  void set_snapshot_cost(std::uint64_t bytes);

  /// Returns when to pass the next TimeAdvanced, or kNever. The deadline can change with each step.
  [[nodiscard]] TimePoint next_deadline() const;

  /// Returns the protocol state after the last step.
  [[nodiscard]] CoreStatus status() const;
  /// Returns what this leader knows about the other members, ascending by id. Empty unless this node leads.
  [[nodiscard]] std::vector<PeerProgress> progress() const;
  /// Replaces the contents of `followers` with progress(), and reuses the memory of the vector.
  void read_progress(std::vector<PeerProgress>& followers) const;
  /// Returns the current configuration, which is the newest one in the log. It may not be committed yet.
  [[nodiscard]] const ConfigurationAt& configuration() const;
  /// Returns the newest configuration that this node knows to be committed.
  [[nodiscard]] const ConfigurationAt& committed_configuration() const;
  /// Returns which members have moved. For old data, this can be more than configuration() records.
  [[nodiscard]] AddressHistory address_history() const;

  /// Compares the whole state, including timers and random state. Equal cores behave equally from then on.
  friend LIBRAFT_EXPORT bool operator==(const Core& a, const Core& b);

 private:
  friend const core::State& core::state_of(const Core& core);

  std::unique_ptr<core::State> state_;
};

/// @}

}  // namespace libraft
