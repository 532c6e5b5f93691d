// CoreStart: the stored state and the settings with which a Core begins. core.hpp includes this header.
#pragma once

#include <libraft/configuration.hpp>
#include <libraft/entry.hpp>
#include <libraft/export.hpp>
#include <libraft/identity.hpp>
#include <libraft/message.hpp>
#include <libraft/storage.hpp>
#include <libraft/types.hpp>
#include <libraft/versions.hpp>

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

namespace libraft {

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
  /// The versions that the driver, with its storage, transport and state machine, supports and allows. They must
  /// include kOldestClusterVersion.
  ///
  /// If they allow more than all members are known to support, a leader with an empty log first asks the members for
  /// theirs; see CoreStatus::awaits_floor.
  MemberVersions versions = {{kOldestClusterVersion, 0}, kOldestClusterVersion};
  /// See NodeOptions::cluster_exists.
  bool cluster_exists = false;
  /// The last CoreStatus::founder that the driver has stored; zero if there is none.
  Incarnation founder = {};
  /// The members get these attributes with the first configuration that can have any.
  std::vector<MemberAttributes> first_attributes = {};
  /// All first members are known to support and allow this cluster version. A new cluster begins at least with it.
  std::uint32_t known_cluster_version = kOldestClusterVersion;
  /// A leader raises a lower state machine version to this one before it takes commands, and waits for no member.
  std::uint32_t state_machine_floor = 0;
  /// The first leader of a cluster needs the votes of all first voters, because empty nodes cannot tell a first start
  /// from lost disks. Set this if something else has recorded that the cluster is new. A majority is then enough.
  bool bootstraps_with_majority = false;

  // Each of the following enables a rule that gives the driver a further duty. Raft is safe without them.

  /// See NodeOptions::sleep_interval. Pass RoundEnded whenever no event waits.
  Duration quiescence_interval = {};
  /// See NodeOptions::preferred_leader. Pass VotersAnswered, and carry out Effects::handover.
  std::optional<NodeId> preferred_leader = {};
  /// The core campaigns only with a permit. Carry out Effects::permit.
  bool gates_campaigns = false;
  /// The core announces its timers and the lag of its state machine, and takes over only without such a lag. Pass each
  /// EntriesApplied in time.
  bool reports_readiness = false;
  /// A core that may be quiescent omits replies that tell its leader nothing. The transport must wait for none.
  bool omits_replies = false;
  /// Many groups share the log, so the entries behind a snapshot are bounded in bytes too.
  bool shares_log = false;
  /// An entry that the node knew to be committed before its start, or zero. Heed Effects::lost_commit.
  LogId stored_commit = {};
};

/// Returns the recovered state for a log that is kept in memory, for programs that drive a Core without a Storage.
///
/// The log starts after `snapshot`, or with the first entry if there is none. Entries that the snapshot covers are
/// ignored. The others must be contiguous, and the configurations among them must be valid.
[[nodiscard]] LIBRAFT_EXPORT RecoveredState recovered_from(const Identity& identity, const Configuration& genesis,
                                                           const HardState& hard_state, std::span<const Entry> entries,
                                                           const std::optional<SnapshotMeta>& snapshot = {});

/// @}

}  // namespace libraft
