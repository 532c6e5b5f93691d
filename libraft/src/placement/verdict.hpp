// The fate of a replica, as one function of named facts (docs/decisions/0053). No other code decides that a replica is
// deleted or set aside.
//
// A host deletes a replica only if a person has asked for that, or if no write can be lost. It sets each other one
// aside.
#pragma once

#include "placement/map/cluster_map.hpp"

#include <libraft/export.hpp>
#include <libraft/status.hpp>

#include <cstdint>
#include <string>
#include <string_view>

namespace libraft::placement {

/// The records of all releases mark the source of a recovery with these words, so they must not change.
inline constexpr std::string_view kRecoveryReason = "a recovery on this host has begun with it";

/// What a round knows about a replica.
struct SeenReplica {
  Status status;
  Incarnation founder = {};     ///< if the node knows it to be committed
  bool is_quarantined = false;  ///< see node::Provenance
  bool is_foreign = false;      ///< the host has had it under another placement, which it has left
  bool awaits_cluster = false;  ///< see CoreStatus
  bool is_busy = false;         ///< a confirmation or a transfer of leadership is open
  bool is_ahead = false;        ///< it knows more than the map, which the survey is correcting
};

struct ReplicaFacts {
  /// Exactly one applies. The first six compare a replica with the map.
  enum Case : std::uint8_t {
    kAheadOfMap,
    kOwnHistory,
    kDeletedHistory,
    kReplacedHistory,  ///< the map has a descendant
    kOtherHistory,
    kUnknownHistory,  ///< one of the two names none
    kRemovedByUser,
    kHostRemoved,
    kGivenWay,
    kPlacementReplaced,
    kRestoreBegins,
    kRecoveryBegins,
    kRepeated,   ///< see LogFolders::repeated()
    kCopied,     ///< it is being set aside, and the copy shows what it has
    kKept,       ///< it is set aside
    kDiscarded,  ///< by an operator
    kCases,
  };
  enum : std::uint32_t {
    kEmpty = 1u << 0,           ///< it has no entry, no damage and no durable state
    kDamaged = 1u << 1,         ///< the damage may hide entries
    kNeeded = 1u << 2,          ///< by the map or by a move; if it is set aside, by a recovery
    kLeaver = 1u << 3,          ///< the map asks it to leave
    kKnowsRemoval = 1u << 4,    ///< it has the committed change that removes it
    kAddedAgain = 1u << 5,      ///< it is a member by a change that the map has not seen yet
    kOldMembers = 1u << 6,      ///< it leads with members that its group has changed since
    kOnlyVoter = 1u << 7,       ///< of the members that it knows
    kLeftWithQuorum = 1u << 8,  ///< see could_go_on()
    kKnowsLeader = 1u << 9,
    kOutdated = 1u << 10,     ///< it has entries, but fewer than the map has seen, or one that removes it
    kUncommitted = 1u << 11,  ///< a leader may still replace its founder
    kHeld = 1u << 12,         ///< it may have the only copy of entries that a reader of the feed holds
    kWaited = 1u << 13,       ///< each round has doubted it, for some time
    kContained = 1u << 14,    ///< a running history has each of its entries, or the user has deleted its history
    kNeedsRoom = 1u << 15,    ///< the volume is more than half full, and the group has all its voters
    kForced = 1u << 16,       ///< the operator accepts the loss
    kFlagsEnd = 1u << 17,
  };

  Case is;
  std::uint32_t flags = 0;

  [[nodiscard]] ReplicaFacts with(std::uint32_t more, bool condition = true) const {
    return {is, condition ? flags | more : flags};
  }
};

enum class Fate : std::uint8_t {
  stays,
  doubted,    ///< it stays until ReplicaFacts::kWaited, because a leader, a repair or another host may refute the facts
  deleted,    ///< its data are provably redundant, or a person has decided
  set_aside,  ///< if it has any data
  forked,     ///< set aside as one that may have gone on without its group
};

struct Verdict {
  Fate fate = Fate::stays;
  std::string reason = {};  ///< continues "... because"
};

[[nodiscard]] LIBRAFT_EXPORT Verdict verdict_on(ReplicaFacts facts);

/// Compares a replica that is not starting with the map. `entry` is null if the map lacks its group.
[[nodiscard]] LIBRAFT_EXPORT ReplicaFacts facts_of(const SeenReplica& seen, const GroupEntry* entry,
                                                   const ClusterMap& map);

/// Returns the founder of the history of a replica, or zero if the replica shows none.
[[nodiscard]] inline Incarnation history_of(const SeenReplica& seen) {
  return seen.founder != Incarnation{} ? seen.founder : seen.status.configuration.founder;
}
[[nodiscard]] inline bool must_leave(const GroupEntry& entry, NodeId host) {
  return !entry.target && contains(entry.leavers, host);
}
[[nodiscard]] inline bool has_no_entry(const Status& status) {
  return status.state == NodeState::running && status.repair.empty() && status.log_last == LogId{};
}
/// See ReplicaFacts::kHeld.
[[nodiscard]] bool is_held_for_reader(const Status& status, const GroupEntry& entry, const ClusterMap& map);
/// Returns ReplicaFacts::kContained of an intact replica of `history` whose log ends with `last`.
[[nodiscard]] LIBRAFT_EXPORT bool is_redundant(Incarnation history, LogId last, const GroupEntry& entry);

}  // namespace libraft::placement
