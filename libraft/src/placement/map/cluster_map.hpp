// ClusterMap: the hosts of a cluster, and where its groups live. The placement group replicates it.
//
// The configuration of a group is the truth about its members. The map records what its leaders have reported, and the
// target to which they should change it. Each command checks its conditions when it is applied, and is otherwise
// ignored. So a command may be late or repeated, and its sender looks at the map to learn the outcome.
#pragma once

#include <libraft/configuration.hpp>
#include <libraft/export.hpp>
#include <libraft/types.hpp>

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <variant>
#include <vector>

namespace libraft::placement {

/// The state machine version of the placement group. Release 0.11.0 has version 0.
inline constexpr std::uint32_t kPlacementVersion = 2;
/// That of release 0.12.0, from which the map knows the conditions of the hosts.
inline constexpr std::uint32_t kConditionsPlacementVersion = 1;

template <class Id>
[[nodiscard]] bool contains(const std::vector<Id>& ids, Id id) {
  return std::find(ids.begin(), ids.end(), id) != ids.end();
}

/// The hosts of the replicas of a group. Both lists are ascending.
struct LIBRAFT_EXPORT ReplicaSet {
  std::vector<NodeId> voters;
  std::vector<NodeId> learners = {};

  [[nodiscard]] bool has(NodeId host) const { return contains(voters, host) || contains(learners, host); }
  [[nodiscard]] std::vector<NodeId> all() const;
  void replace(NodeId from, NodeId to);
  friend bool operator==(const ReplicaSet&, const ReplicaSet&) = default;
};

[[nodiscard]] LIBRAFT_EXPORT ReplicaSet replica_set_of(const std::vector<Peer>& voters,
                                                       const std::vector<Peer>& learners);

/// What a host says about itself.
struct HostCondition {
  static constexpr std::size_t kProblemBytesMax = 1024;

  /// Its free space plus the size of its replicas, so that a move does not change it. Zero if unknown.
  std::uint64_t capacity_bytes = 0;
  std::string problem = {};      ///< why it cannot make its replicas agree with the map; mostly empty
  bool has_handed_over = false;  ///< it is in maintenance, and leads no group that another host may lead

  friend bool operator==(const HostCondition&, const HostCondition&) = default;
};

struct HostEntry {
  enum class State : std::uint8_t { active, draining, removed };
  /// As the leader of the placement group sees it.
  enum class Health : std::uint8_t { well, impaired, silent };

  std::string address;
  State state = State::active;
  bool has_moved = false;   ///< `address` replaces the one that the groups have
  bool is_moving = false;   ///< and the placement group does not have it yet
  bool has_joined = false;  ///< the host has reported its groups, and the next two fields
  std::string zone = {};
  std::uint64_t groups_max = 0;
  HostCondition condition = {};
  Health health = Health::well;
  bool is_dead = false;  ///< it has been silent for HostSetup::replace_after, and has not been up for as long since
  bool is_in_maintenance = false;

  friend bool operator==(const HostEntry&, const HostEntry&) = default;
};

/// Where a recovery has left the history that it was made from.
struct Branch {
  Incarnation parent;
  LogId last;  ///< the last entry that both histories have

  friend bool operator==(const Branch&, const Branch&) = default;
};

struct GroupEntry {
  enum class State : std::uint8_t {
    wanted,     ///< it has no hosts yet
    founding,   ///< its members found it
    restoring,  ///< its only member reads it from a backup
    running,    ///< it has had a leader, so no host founds it
    deleted,
    recovering,  ///< its only member makes it from its data of an ancestor
  };

  State state = State::wanted;
  std::uint64_t factor = 0;  ///< the number of voters that it should have
  ReplicaSet members = {};
  std::optional<ReplicaSet> target = {};  ///< during a move; it equals `members` if only the leader moves
  /// Hosts that may still have data of the group. They delete them while there is no target.
  std::vector<NodeId> leavers = {};
  NodeId leader = {};        ///< the preferred one; may be zero
  Incarnation founder = {};  ///< see Configuration::founder
  LogIndex seen_at = {};     ///< the commit index of the group at which a leader saw `members`; zero if none has
  std::uint64_t source = 0;  ///< the digest of the backup that it came from, or zero
  LogIndex revision = {};    ///< the entry of the map that changed `members` or `target` last
  /// The founders of the histories that this one has replaced, the oldest first. If there is any, only ReplaceGroup
  /// changes `founder`.
  std::vector<Incarnation> ancestors = {};
  std::uint64_t bytes = 0;             ///< the space that a replica needs; zero if unknown
  bool is_shrinking = false;           ///< the user has asked for fewer voters than it has
  std::vector<NodeId> decliners = {};  ///< members on which the user has removed the replica
  LogIndex held_from = {};             ///< see GroupHost::hold_log; zero if that was never called
  LogIndex released_at = {};           ///< the `revision` of the last ReleaseLeavers
  Branch branch = {};                  ///< of this history; zero if unknown

  /// Returns true if it was deleted, or if the user has removed all of its replicas.
  [[nodiscard]] bool is_gone() const {
    return state == State::deleted || (state == State::running && members.voters.empty());
  }
  /// Returns true if only leavers may have entries that the reader of the feed holds.
  [[nodiscard]] bool awaits_reader() const {
    return !is_gone() && !leavers.empty() && held_from != LogIndex{} && held_from <= seen_at && released_at != revision;
  }
  [[nodiscard]] const ReplicaSet& future() const { return target ? *target : members; }
  /// Returns true if `host` must have a replica.
  [[nodiscard]] bool needs(NodeId host) const { return members.has(host) || future().has(host); }
  friend bool operator==(const GroupEntry&, const GroupEntry&) = default;
};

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

/// The position of an alternative is its kind in the log. Release 0.11.0 cannot read those after EndRebalance.
using Command = std::variant<AddHost, ReportHost, JoinHost, DrainHost, ForgetHost, WantGroup, PlaceGroup, RestoreGroup,
                             DeleteGroup, MoveGroup, ReportGroup, LeaveGroup, BeginRebalance, EndRebalance,
                             ReplaceGroup, NoteRecovery, ReportCondition, NoteHealth, SetMaintenance, ReportSize,
                             SetFactor, DeclineGroup, HoldLog, ReleaseLeavers, CancelMoves, ReportBranch>;

/// Returns the version that the placement group must have before it gets the command.
[[nodiscard]] inline std::uint32_t version_for(const Command& command) {
  if (command.index() > Command(CancelMoves{}).index()) return kPlacementVersion;
  return command.index() > Command(NoteRecovery{}).index() ? kConditionsPlacementVersion : 0;
}

/// Invariant: the id of a removed host or a deleted group stays, so that nothing else gets it. No leaver of a group is
/// needed by it.
struct LIBRAFT_EXPORT ClusterMap {
  std::map<NodeId, HostEntry> hosts;
  std::map<GroupId, GroupEntry> groups;
  LogIndex rebalance;        ///< the entry that began the rebalance under way, or zero
  LogIndex rebalanced;       ///< the same for the last one that has ended
  bool has_adopted = false;  ///< the cluster has groups that the placement has not created
  Lineage lineage;
  LogIndex cancelled;  ///< the entry of the last CancelMoves

  /// Applies the commands of the log entry `at`, by the rules of that version.
  void apply(std::span<const Command> commands, LogIndex at, std::uint32_t version);
  void apply(const Command& command, LogIndex at) { apply({&command, 1}, at, kPlacementVersion); }

  /// These return null if there is none.
  [[nodiscard]] const HostEntry* find(NodeId host) const;
  [[nodiscard]] const GroupEntry* find(GroupId group) const;
  [[nodiscard]] bool is_active(NodeId host) const;
  [[nodiscard]] bool is_in_maintenance(NodeId host) const {
    return find(host) != nullptr && find(host)->is_in_maintenance;
  }

  friend bool operator==(const ClusterMap&, const ClusterMap&) = default;
};

}  // namespace libraft::placement
