#include "placement/verdict.hpp"

#include "base/descent.hpp"
#include "core/members.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <array>

namespace libraft::placement {
namespace {

using Fact = ReplicaFacts;

struct FateRow {
  ReplicaFacts facts;
  Fate fate;
  std::string_view reason = {};
  bool needs_patience = false;
};

constexpr std::string_view kForkReason = "it has missed a change of its group, and may have gone on without it";
constexpr std::string_view kRemovalReason = "its group has removed it by a committed change";
constexpr std::string_view kUnlistedReason = "the placement no longer lists it, and nothing proves it redundant";
constexpr std::string_view kOtherReason = "it belongs to another history of its group, or to another cluster";

/// The first row whose facts all hold decides. Without one, the replica stays. docs/using/recovery.md has a summary.
constexpr auto kFates = std::to_array<FateRow>({
    // An old copy of a disk can lead with members that its group has changed since. It has then forked the history. A
    // leader that is deposed looks the same for a moment, but the only voter cannot be deposed unnoticed.
    {{Fact::kOwnHistory, Fact::kOldMembers | Fact::kOnlyVoter}, Fate::forked, kForkReason},
    {{Fact::kOwnHistory, Fact::kOldMembers}, Fate::forked, kForkReason, true},
    {{Fact::kOwnHistory, Fact::kNeeded}, Fate::stays},
    // A damaged leaver may have no peer for its repair. If it were a member again, a leader would report that.
    {{Fact::kOwnHistory, Fact::kDamaged | Fact::kLeaver}, Fate::set_aside, kUnlistedReason, true},
    {{Fact::kOwnHistory, Fact::kDamaged}, Fate::stays},
    {{Fact::kOwnHistory, Fact::kAddedAgain}, Fate::stays},
    {{Fact::kOwnHistory, Fact::kKnowsRemoval}, Fate::deleted, kRemovalReason},
    {{Fact::kOwnHistory, Fact::kLeaver | Fact::kLeftWithQuorum | Fact::kKnowsLeader}, Fate::forked, kForkReason},
    {{Fact::kOwnHistory, Fact::kLeaver | Fact::kLeftWithQuorum}, Fate::forked, kForkReason, true},
    {{Fact::kOwnHistory, Fact::kLeaver}, Fate::deleted, kRemovalReason},
    // An older copy of a disk brings back replicas that have left, and no leader tells them. One that an operator adds
    // by hand has a leader, or no log.
    {{Fact::kOwnHistory, Fact::kKnowsLeader}, Fate::stays},
    {{Fact::kOwnHistory, Fact::kOutdated}, Fate::set_aside, kUnlistedReason, true},
    {{Fact::kDeletedHistory}, Fate::deleted, "its group was deleted"},
    {{Fact::kReplacedHistory}, Fate::set_aside, "a recovery or a restore has replaced its history"},
    {{Fact::kOtherHistory, Fact::kUncommitted}, Fate::set_aside, kOtherReason, true},
    {{Fact::kOtherHistory}, Fate::set_aside, kOtherReason},
    {{Fact::kUnknownHistory, Fact::kLeaver | Fact::kDamaged}, Fate::set_aside, kUnlistedReason, true},
    {{Fact::kUnknownHistory, Fact::kLeaver}, Fate::set_aside, kUnlistedReason},
    {{Fact::kRemovedByUser}, Fate::deleted, "`remove` was called"},
    // A host that takes part in its removal has deleted all replicas before. One that was away may have been taken for
    // lost, and may have gone on with other such hosts.
    {{Fact::kHostRemoved}, Fate::forked, kForkReason},
    {{Fact::kGivenWay}, Fate::forked, "this host has given way to another cluster"},
    {{Fact::kPlacementReplaced}, Fate::set_aside, "a recovery has replaced it by the placement"},
    {{Fact::kRestoreBegins}, Fate::set_aside, "a restore has replaced it"},
    {{Fact::kRecoveryBegins}, Fate::set_aside, kRecoveryReason},
    {{Fact::kRepeated},
     Fate::set_aside,
     "a folder that was missing has returned, and another folder has a newer replica"},
    {{Fact::kCopied, Fact::kDamaged}, Fate::stays},
    {{Fact::kCopied, Fact::kEmpty}, Fate::deleted, "it is empty"},
    {{Fact::kCopied, Fact::kContained}, Fate::deleted, "the recovery of its group has all of it"},
    {{Fact::kKept, Fact::kNeeded}, Fate::stays},
    {{Fact::kKept, Fact::kContained | Fact::kNeedsRoom}, Fate::deleted, "it is redundant, and the host needs the room"},
    {{Fact::kDiscarded, Fact::kForced}, Fate::deleted, "an operator has discarded it"},
    {{Fact::kDiscarded, Fact::kNeeded}, Fate::stays},
    {{Fact::kDiscarded}, Fate::deleted, "an operator has discarded it"},
});

/// Returns true if the node has met a history that replaces its own.
bool is_contradicted(const Status& status) {
  return status.failure && status.failure->error == errc::identity_mismatch;
}

Fact::Case case_of(const SeenReplica& seen, const GroupEntry* entry) {
  const Status& status = seen.status;
  const Incarnation history = history_of(seen);
  if (is_contradicted(status)) return Fact::kOtherHistory;
  if (seen.is_ahead) return Fact::kAheadOfMap;
  if (entry != nullptr && entry->state == GroupEntry::State::deleted) {
    // A group that has never reported a leader has no founder in the map.
    const bool is_leaver = must_leave(*entry, status.identity.node) && !seen.is_foreign;
    const bool is_of_entry = entry->founder == Incarnation{} ? is_leaver : history == entry->founder;
    return is_of_entry ? Fact::kDeletedHistory : Fact::kOtherHistory;
  }
  if (entry == nullptr || entry->founder == Incarnation{} || history == Incarnation{})
    return seen.is_foreign ? Fact::kOtherHistory : Fact::kUnknownHistory;
  if (history == entry->founder) return Fact::kOwnHistory;
  const bool is_replaced = contains(entry->ancestors, history) || base::supersedes(entry->founder, history);
  return is_replaced ? Fact::kReplacedHistory : Fact::kOtherHistory;
}

/// Returns true if the replica and others that have left are a quorum of the members that it knows. With an old copy of
/// a disk among them, they could have acknowledged writes. Each such write is on a quorum, and the first of those
/// replicas that is judged keeps it. So one that has been judged no longer counts, unless they seem to go on now.
bool could_go_on(const Status& status, const GroupEntry& entry, const ClusterMap& map) {
  const auto counts = [&](const Peer& voter) {
    const HostEntry* const host = map.find(voter.id);
    const bool is_judged =
        host != nullptr && host->state != HostEntry::State::removed && !contains(entry.leavers, voter.id);
    return !entry.needs(voter.id) && (status.leader || !is_judged);
  };
  const auto is_quorum = [&counts](const std::vector<Peer>& voters) {
    return 2 * std::ranges::count_if(voters, counts) > std::ssize(voters);
  };
  const Configuration& members = status.configuration;
  const Peer* const self = core::find(members.voters, status.identity.node);
  return self != nullptr && core::is_same(*self, {self->id, status.identity.incarnation}) &&
         is_quorum(members.voters) && (members.outgoing_voters.empty() || is_quorum(members.outgoing_voters));
}

}  // namespace

Verdict verdict_on(ReplicaFacts facts) {
  const auto has = [&facts](std::uint32_t flags) { return (facts.flags & flags) == flags; };
  for (const FateRow& row : kFates) {
    if (row.facts.is != facts.is || !has(row.facts.flags)) continue;
    if (row.fate == Fate::stays || (row.fate == Fate::deleted && has(Fact::kHeld))) break;
    if (row.fate != Fate::deleted && has(Fact::kEmpty)) return {Fate::deleted, "it is empty, and not needed"};
    return {row.needs_patience && !has(Fact::kWaited) ? Fate::doubted : row.fate, std::string(row.reason)};
  }
  return {};
}

ReplicaFacts facts_of(const SeenReplica& seen, const GroupEntry* entry, const ClusterMap& map) {
  const Status& status = seen.status;
  const ReplicaFacts own = ReplicaFacts{case_of(seen, entry)}
                               .with(Fact::kEmpty, has_no_entry(status))
                               .with(Fact::kDamaged, !status.repair.empty())
                               .with(Fact::kKnowsRemoval, status.is_removed)
                               .with(Fact::kKnowsLeader, status.leader.has_value());
  if (entry == nullptr) return own;
  const Configuration& members = status.configuration;
  const NodeId self = status.identity.node;
  const std::vector<NodeId> voters = replica_set_of(members.voters, {}).voters;
  const bool is_member = core::is_member(members, self);
  const bool is_newer = status.configuration_at.index > entry->seen_at;
  const bool is_alone = voters == std::vector{self} && members.outgoing_voters.empty();
  // After the rollback of an only voter, the map has an index that the group has not reached again.
  const bool has_reached_target = is_alone && entry->target && voters == entry->target->voters;
  const bool leads = (is_alone && seen.is_quarantined) || (status.role == Role::leader && !has_reached_target);
  const bool is_behind = status.log_last.index < entry->seen_at || (!is_newer && !is_member);
  const bool is_open = !seen.is_foreign && !is_contradicted(status) && entry->state != GroupEntry::State::deleted;
  // During a move, the group may have any of the members that it has had since the move began.
  return own.with(Fact::kNeeded, entry->target || entry->needs(self))
      .with(Fact::kLeaver, must_leave(*entry, self))
      .with(Fact::kAddedAgain, is_member && is_newer && !status.is_removed)
      .with(Fact::kOldMembers, leads && !is_newer && voters != entry->members.voters)
      .with(Fact::kOnlyVoter, is_alone)
      .with(Fact::kLeftWithQuorum, could_go_on(status, *entry, map))
      .with(Fact::kOutdated, status.log_last != LogId{} && is_behind)
      .with(Fact::kUncommitted, seen.founder == Incarnation{} && is_open)
      .with(Fact::kHeld, is_held_for_reader(status, *entry, map));
}

/// A new member begins with a snapshot, so the entries before that may be only on the hosts that the group has left.
/// They have left in the order of `leavers`, and each may continue the log of an earlier one.
bool is_held_for_reader(const Status& status, const GroupEntry& entry, const ClusterMap& map) {
  if (!entry.awaits_reader() || status.state != NodeState::running || status.applied < entry.held_from) return false;
  const auto self = std::ranges::find(entry.leavers, status.identity.node);
  const auto lives = [&map](NodeId host) { return !map.find(host)->is_dead; };
  return status.log_start.index < entry.held_from ||
         (self != entry.leavers.end() && std::any_of(entry.leavers.begin(), self, lives));
}

/// Entries of one term come from one leader, so the shorter log is a prefix of the longer one (§3.5). A later term
/// proves nothing: an entry of the replica may have been committed in a term that the survivor has never seen (§3.6.2).
bool is_redundant(Incarnation history, LogId last, const GroupEntry& entry) {
  if (history == Incarnation{}) return false;
  if (entry.state == GroupEntry::State::deleted) return history == entry.founder;
  const Branch& branch = entry.branch;
  return entry.state == GroupEntry::State::running && history == branch.parent && last.term == branch.last.term &&
         last.index <= branch.last.index;
}

}  // namespace libraft::placement
