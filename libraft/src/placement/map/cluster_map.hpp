// ClusterMap: the hosts of a cluster, and where its groups live. The placement group replicates it.
//
// The configuration of a group is the truth about its members. The map records what its leaders have reported, and the
// target to which they should change it. Each command checks its conditions when it is applied, and is otherwise
// ignored. So a command may be late or repeated, and its sender looks at the map to learn the outcome.
#pragma once

#include "placement/map/entries.hpp"
#include "placement/map/group_map.hpp"
#include "placement/map/group_ranges.hpp"

#include <libraft/configuration.hpp>
#include <libraft/export.hpp>
#include <libraft/types.hpp>

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <variant>
#include <vector>

namespace libraft::placement {

/// The state machine version of the placement group, and its floor. old_rules.hpp has the versions before that.
inline constexpr std::uint32_t kPlacementVersion = 4;
inline constexpr std::uint32_t kPlacementFloor = 3;

/// What the placement group knows about its own recoveries.
struct Lineage {
  Incarnation founder;                 ///< of the last one
  std::vector<Incarnation> ancestors;  ///< the oldest first
  bool is_complete = false;            ///< the call that made the last one has ended

  friend bool operator==(const Lineage&, const Lineage&) = default;
};

// Commands. docs/internals/formats.md has their grammar.

/// Adds a host, ends its drain, or changes its address.
struct AddHost {
  NodeId host;
  std::string address;
};
/// Tells the address at which the placement group has a member.
struct ReportHost {
  NodeId host;
  std::string address;
};
struct JoinHost {
  NodeId host;
  std::string zone;
  std::uint64_t groups_max = 0;
};
struct DrainHost {
  NodeId host;
};
/// Removes a draining host that no group needs.
struct ForgetHost {
  NodeId host;
};
struct WantGroup {
  GroupId group;
  std::uint64_t factor = 0;
};
/// Gives a wanted group its first voters.
struct PlaceGroup {
  GroupId group;
  std::vector<NodeId> voters;
  NodeId leader;
};
struct RestoreGroup {
  GroupId group;
  std::uint64_t factor = 0;
  NodeId host;
  std::uint64_t source = 0;
};
struct DeleteGroup {
  GroupId group;
};
/// Begins a move, or replaces the target of one.
struct MoveGroup {
  GroupId group;
  LogIndex revision;
  ReplicaSet target;
  NodeId leader;
};
/// Tells the members that a group has.
struct ReportGroup {
  GroupId group;
  std::vector<Peer> voters;
  std::vector<Peer> learners;
  Incarnation founder;
  LogIndex commit;    ///< zero unless the sender leads
  LogIndex revision;  ///< of the move that has ended, or zero
};
/// A leaver has deleted its data.
struct LeaveGroup {
  GroupId group;
  LogIndex revision;
  NodeId host;
};
struct BeginRebalance {};
struct EndRebalance {
  LogIndex begun_at;
};
/// Decides a recovery of a group, or its restore in place. Only the first command that replaces a history counts.
struct ReplaceGroup {
  GroupId group;
  Incarnation replaces;
  Incarnation founder;
  NodeId host;
  std::uint64_t source = 0;  ///< zero for a recovery
  std::uint64_t factor = 0;  ///< zero keeps it
};
/// Follows a recovery of the placement group, and again when the call has ended.
struct NoteRecovery {
  Incarnation founder;
  Incarnation parent;  ///< zero if unknown
  bool is_complete = false;
};

struct ReportCondition {
  NodeId host;
  HostCondition condition;
};
struct NoteHealth {
  NodeId host;
  HostEntry::Health health = HostEntry::Health::well;
  bool is_dead = false;
};
struct SetMaintenance {
  NodeId host;
  bool is_on = false;
};
struct ReportSize {
  GroupId group;
  std::uint64_t bytes = 0;
};
struct SetFactor {
  GroupId group;
  std::uint64_t factor = 0;
};
/// The user has removed the replica of a member, or has created it again.
struct DeclineGroup {
  GroupId group;
  NodeId host;
  bool is_declined = false;
};
struct HoldLog {
  GroupId group;
  LogIndex from;
};
/// The leavers need not wait for the reader: a member has the held entries, or the group needs one of their hosts.
struct ReleaseLeavers {
  GroupId group;
  LogIndex revision;
};
/// Ends the rebalance and all drains, and takes the moves back that no group needs.
struct CancelMoves {
  LogIndex after;  ///< ClusterMap::cancelled as the sender saw it
};
/// The survivor tells what it has kept.
struct ReportBranch {
  GroupId group;
  Incarnation founder;
  Branch branch;
};
/// The leader of the group judges a voter, or a host that is to become one. See GroupEntry::useless.
struct JudgeVoter {
  GroupId group;
  LogIndex revision;
  NodeId host;
  bool is_useless = false;
};
struct ReportLoading {
  NodeId host;
  bool is_loading = false;
};
/// Keeps only the id of a deleted group whose hosts have all deleted their replicas.
struct ForgetGroup {
  GroupId group;
};
/// Records the clock of OutageWatch, so that the next leader goes on from there. It needs the version 4.
struct NoteOutage {
  GroupId group;  ///< zero for the host as a whole
  NodeId host;
  std::uint64_t outage_ms = 0;
};

/// The position of an alternative is its kind in the log.
using Command =
    std::variant<AddHost, ReportHost, JoinHost, DrainHost, ForgetHost, WantGroup, PlaceGroup, RestoreGroup, DeleteGroup,
                 MoveGroup, ReportGroup, LeaveGroup, BeginRebalance, EndRebalance, ReplaceGroup, NoteRecovery,
                 ReportCondition, NoteHealth, SetMaintenance, ReportSize, SetFactor, DeclineGroup, HoldLog,
                 ReleaseLeavers, CancelMoves, ReportBranch, JudgeVoter, ReportLoading, ForgetGroup, NoteOutage>;

/// Invariant: the id of a removed host or a deleted group stays, so that nothing else gets it. No leaver of a group is
/// needed by it. A copy takes time for the hosts only.
struct LIBRAFT_EXPORT ClusterMap {
  std::map<NodeId, HostEntry> hosts;
  GroupMap groups;
  GroupRanges forgotten;     ///< see ForgetGroup. If `groups` has one of them again, a restore has brought it back.
  LogIndex rebalance;        ///< the entry that began the rebalance under way, or zero
  LogIndex rebalanced;       ///< the same for the last one that has ended
  bool has_adopted = false;  ///< the cluster has groups that the placement has not created
  Lineage lineage;
  LogIndex cancelled;  ///< the entry of the last CancelMoves

  /// Applies the commands of the log entry `at`, by the rules of that version.
  void apply(std::span<const Command> commands, LogIndex at, std::uint32_t version);
  void apply(const Command& command, LogIndex at) { apply({&command, 1}, at, kPlacementVersion); }

  /// These return null if there is none. A forgotten group has an entry that says only that it was deleted.
  [[nodiscard]] const HostEntry* find(NodeId host) const;
  [[nodiscard]] const GroupEntry* find(GroupId group) const;
  [[nodiscard]] bool is_active(NodeId host) const;
  [[nodiscard]] bool is_in_maintenance(NodeId host) const {
    return find(host) != nullptr && find(host)->is_in_maintenance;
  }

  friend bool operator==(const ClusterMap&, const ClusterMap&) = default;
};

}  // namespace libraft::placement
