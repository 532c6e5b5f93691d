// What the ClusterMap knows about a host and about a group.
#pragma once

#include <libraft/configuration.hpp>
#include <libraft/export.hpp>
#include <libraft/types.hpp>

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace libraft::placement {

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
  bool is_dead = false;  ///< its outage has reached HostSetup::replace_after, and is not back at zero yet
  bool is_in_maintenance = false;
  bool is_loading = false;      ///< it makes progress with the start of its groups
  std::uint64_t outage_ms = 0;  ///< see NoteOutage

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
  /// The hosts whose replicas have been of no use to the leader for long. The planner replaces such a voter. One that
  /// has failed to join stays listed, so that the next move avoids it.
  std::vector<NodeId> useless = {};
  std::map<NodeId, std::uint64_t> outages_ms = {};  ///< see NoteOutage; only of hosts that it needs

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

}  // namespace libraft::placement
