// What the node may know about its core, beyond the public functions of Core.
#pragma once

#include <libraft/core.hpp>
#include <libraft/export.hpp>

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

namespace libraft::core {

[[nodiscard]] LIBRAFT_EXPORT bool is_quiescent(const Core& core);
/// Returns `now` without the time of quiescence. Measure the silence of peers with it.
[[nodiscard]] LIBRAFT_EXPORT TimePoint awake_time(const Core& core, TimePoint now);
/// Returns true while the preferred leader waits for VotersAnswered.
[[nodiscard]] LIBRAFT_EXPORT bool awaits_voters(const Core& core);
/// Returns true while a campaign counts against the permits of the host.
[[nodiscard]] LIBRAFT_EXPORT bool is_in_gated_campaign(const Core& core);
/// Returns true if the node leads and has applied all entries of earlier terms.
[[nodiscard]] LIBRAFT_EXPORT bool is_settled_leader(const Core& core);
/// Returns true if the committed configuration has reached the floor. Each later leader then takes all commands.
[[nodiscard]] LIBRAFT_EXPORT bool is_at_floor(const Core& core);

/// Returns the other voters that keep a suspicion alive: those that have not shown their logs, or else those whose logs
/// are newer.
[[nodiscard]] LIBRAFT_EXPORT std::vector<NodeId> awaited_voters(const Core& core);
/// Returns the last committed entry if it is of the current term, or zero. No leader of an earlier term can reach a
/// node that has this entry.
[[nodiscard]] LIBRAFT_EXPORT LogId commit_of_term(const Core& core);

/// Returns the commit index that came with the first entries since the start of this node, or zero.
[[nodiscard]] LIBRAFT_EXPORT LogIndex first_commit(const Core& core);

/// Returns the founder that a message names, or zero.
[[nodiscard]] LIBRAFT_EXPORT Incarnation founder_in(const Message& message);
/// Returns true if the message could fill an empty log from a history that has committed an entry.
[[nodiscard]] LIBRAFT_EXPORT bool brings_committed_history(const Message& message);

/// Returns the member that the last Detour has named for `peer`, or zero.
[[nodiscard]] LIBRAFT_EXPORT NodeId relay_of(const Core& core, NodeId peer);

/// Returns the configuration that is in force at `index`.
[[nodiscard]] LIBRAFT_EXPORT const ConfigurationAt& configuration_at(const Core& core, LogIndex index);
/// Returns the last entry of each term in the log. Valid until the next step.
[[nodiscard]] LIBRAFT_EXPORT std::span<const LogId> term_runs(const Core& core);
/// Returns the approximate size of the entries in (after, last].
[[nodiscard]] LIBRAFT_EXPORT std::uint64_t log_bytes(const Core& core, LogIndex after, LogIndex last);
/// Returns entries from `first` up to `last`, within `bytes_max` but at least one, or nullopt if `first` is not in
/// memory.
[[nodiscard]] LIBRAFT_EXPORT std::optional<Entries> cached_entries(const Core& core, LogIndex first, LogIndex last,
                                                                   std::size_t bytes_max);

struct SnapshotStatus {
  const std::optional<SnapshotMeta>& newest;  ///< valid until the next step
  std::uint64_t incoming_bytes = 0;           ///< the stored part of a snapshot from the leader
  bool is_wanted = false;                     ///< a SnapshotRequested waits
  bool is_saving = false;                     ///< a snapshot is being taken or published
  bool is_declined = false;                   ///< the state machine has no snapshots, so the log stays
};
[[nodiscard]] LIBRAFT_EXPORT SnapshotStatus snapshot_status(const Core& core);

/// A follower that answers and needs a snapshot.
struct SnapshotReceiver {
  NodeId id;
  std::uint64_t stored_bytes = 0;
  bool is_throttled = false;      ///< the limit on the speed holds the next chunk back
  bool is_healthy_voter = false;  ///< so its transfer can help the leader to commit
};
[[nodiscard]] LIBRAFT_EXPORT std::vector<SnapshotReceiver> snapshot_receivers(const Core& core);
/// Returns true if the node leads, and the voters that answer and need no snapshot are a quorum.
[[nodiscard]] LIBRAFT_EXPORT bool commits_without_snapshots(const Core& core);

/// Returns false if a RoundEnded would change nothing.
[[nodiscard]] LIBRAFT_EXPORT bool is_near_quiescence(const Core& core);
/// Returns true if the last messages of a leader were heartbeats that need no replies.
[[nodiscard]] LIBRAFT_EXPORT bool awaits_no_replies(const Core& core);

/// Begins to load the state into the cache of the processor.
LIBRAFT_EXPORT void prefetch(const Core& core);
/// Does the same for what the state points to.
LIBRAFT_EXPORT void prefetch_members(const Core& core);

}  // namespace libraft::core
