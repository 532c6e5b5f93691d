// Core: the Raft protocol without threads, clocks, disks or sockets. Most users want raft_node.hpp instead.
#pragma once

#include <libraft/configuration.hpp>
#include <libraft/effects.hpp>
#include <libraft/error.hpp>
#include <libraft/event.hpp>
#include <libraft/export.hpp>
#include <libraft/options.hpp>
#include <libraft/status.hpp>
#include <libraft/storage.hpp>
#include <libraft/types.hpp>

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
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

/// The state from which a core starts.
struct CoreStart {
  /// The contents of the storage, as Storage::open returned them.
  ///
  /// The log must contain the last entry of the snapshot or start directly after it. If it does not, first remove all
  /// entries from the storage, with WriteBatch::new_start at the end of the snapshot (thesis §5.1).
  RecoveredState recovered;
  /// The last entry that the state machine has already applied: the last entry of the snapshot from which it was
  /// restored, or StateMachine::durable_index().
  LogIndex applied;
  /// Set it to true if the state machine keeps its state on disk itself. The core then lets it apply only entries that
  /// are durable in the log of this node.
  bool apply_durable_only = false;
  std::uint64_t seed = 0;  ///< the seed of the random election timeouts
  TimePoint now;           ///< the current time
  /// The versions that the driver, with its storage, transport and state machine, supports and allows. The default
  /// keeps the cluster at kBaseClusterVersion.
  MemberVersions versions = {};
  /// See NodeOptions::cluster_exists.
  bool cluster_exists = false;
  /// The last CoreStatus::founder that the driver has stored; zero if there is none.
  Incarnation founder = {};
  /// The newest cluster version with which this node bootstraps; see NodeOptions::founds_with_newest_versions.
  /// Above kBaseClusterVersion, a leader with an empty log asks the members for their versions before it appends the
  /// first entry, and refuses proposals with `errc::overloaded` meanwhile.
  std::uint32_t founding_version_max = kBaseClusterVersion;
  /// The members get these attributes if this node raises the cluster to kAttributesClusterVersion.
  std::vector<MemberAttributes> first_attributes = {};
  /// A first member that does not answer at the bootstrap is presumed to support this cluster version.
  std::uint32_t presumed_version = kComparisonsClusterVersion;
};

/// Returns the recovered state for a log that is kept in memory, for programs that drive a Core without a Storage.
///
/// The log starts after `snapshot`, or with the first entry if there is none. Entries that the snapshot covers are
/// ignored. The others must be contiguous, and the configurations among them must be valid.
[[nodiscard]] LIBRAFT_EXPORT RecoveredState recovered_from(const Identity& identity, const Configuration& genesis,
                                                           const HardState& hard_state, std::span<const Entry> entries,
                                                           const std::optional<SnapshotMeta>& snapshot = {});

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
  void step(TimePoint now, const Event& event, Effects& out);

  /// Says how well the storage and the state machine work, from the next step on. It has no effects, so pass a
  /// TimeAdvanced after it. A driver that never calls it has a healthy node.
  void set_health(const Health& health);

  /// Says that another node cannot take part yet, because it repairs a log that reaches `entry`. If that is a voter
  /// with a newer log, CoreOptions::torn_write_patience begins again. It has no effects.
  void note_repair(TimePoint now, NodeId node, Incarnation incarnation, LogId entry);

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
  /// Returns which members have moved. Before cluster version 3, this is more than configuration() records.
  [[nodiscard]] AddressHistory address_history() const;

  /// Compares the whole state, including timers and random state. Equal cores behave equally from then on.
  friend LIBRAFT_EXPORT bool operator==(const Core& a, const Core& b);

 private:
  friend const core::State& core::state_of(const Core& core);

  std::unique_ptr<core::State> state_;
};

/// @}

}  // namespace libraft
