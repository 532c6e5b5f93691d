#include "placement/verdict.hpp"

#include "base/descent.hpp"
#include "core/members.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <array>
#include <cstdint>
#include <string_view>

namespace libraft::placement {
namespace {

using Fate = Removal::Fate;

/// What is known about a replica that must stop. One that may stay has no facts.
using Facts = std::uint32_t;
constexpr Facts kUnwanted = 1u << 0;
constexpr Facts kEmpty = 1u << 1;     ///< it has no entry
constexpr Facts kForked = 1u << 2;    ///< it may have gone on without its group
constexpr Facts kDeleted = 1u << 3;   ///< the user has deleted its history
constexpr Facts kRemoved = 1u << 4;   ///< its history has removed it by a committed change, and it is intact
constexpr Facts kReplaced = 1u << 5;  ///< the map has a descendant of its history
constexpr Facts kOther = 1u << 6;     ///< the map has an unrelated history, or the replica comes from another cluster
constexpr Facts kDoubtful = 1u << 7;  ///< a leader or a repair may still refute the other facts

struct Row {
  Facts facts;
  Fate fate;
  std::string_view reason;
};

/// The first row whose facts are all known decides. Only a row with a proof deletes, and the last one takes each
/// replica without any. docs/using/recovery.md repeats the rows.
constexpr std::array kTable{
    Row{kForked, Fate::forked, "it has missed a change of its group, and may have gone on without it"},
    Row{kDeleted, Fate::deleted, "its group was deleted"},
    Row{kRemoved, Fate::deleted, "its group has removed it by a committed change"},
    Row{kEmpty, Fate::deleted, "it is empty, and the placement does not need it"},
    Row{kReplaced, Fate::set_aside, "a recovery or a restore has replaced its history"},
    Row{kOther, Fate::set_aside, "it belongs to another history of its group, or to another cluster"},
    Row{kUnwanted, Fate::set_aside, "the placement no longer lists it, and nothing proves it redundant"},
};

std::optional<Verdict> look_up(Facts facts) {
  for (const Row& row : kTable) {
    if ((facts & row.facts) != row.facts) continue;
    return Verdict{row.fate, std::string(row.reason), (facts & kDoubtful) != 0 && row.fate != Fate::deleted};
  }
  return std::nullopt;
}

constexpr Facts only_if(bool condition, Facts facts) {
  return condition ? facts : 0;
}

bool has_no_entry(const Status& status) {
  return status.state == NodeState::running && status.repair.empty() && status.log_last == LogId{};
}

/// Returns true if the replica knows better than the map that it is a member: it was added again.
bool is_newer_member(const Status& status, const GroupEntry& entry) {
  return core::is_member(status.configuration, status.identity.node) && !status.is_removed &&
         status.configuration_at.index > entry.seen_at;
}

/// Returns true if the replica and others that have left are a quorum of the members that it knows.
bool could_go_on_alone(const Status& status, const GroupEntry& entry) {
  const auto have_left = [&entry](const std::vector<Peer>& voters) {
    const auto left =
        std::count_if(voters.begin(), voters.end(), [&](const Peer& each) { return !entry.needs(each.id); });
    return 2 * static_cast<std::size_t>(left) > voters.size();
  };
  const Configuration& members = status.configuration;
  const Peer* const self = core::find(members.voters, status.identity.node);
  return self != nullptr && core::is_same(*self, {self->id, status.identity.incarnation}) &&
         have_left(members.voters) && (members.outgoing_voters.empty() || have_left(members.outgoing_voters));
}

/// An old copy of a disk can lead with members that its group has changed since. It has then forked the history. A
/// leader that is deposed looks the same for a moment, but the only voter cannot be deposed unnoticed.
Facts facts_of_old_leader(const Agent::Seen& seen, const GroupEntry& entry) {
  const Status& status = seen.status;
  const Configuration& members = status.configuration;
  const std::vector<NodeId> voters = replica_set_of(members.voters, {}).voters;
  if (status.configuration_at.index > entry.seen_at || voters == entry.members.voters) return 0;
  const bool is_alone = voters == std::vector{status.identity.node} && members.outgoing_voters.empty();
  // After the rollback of an only voter, the map has an index that the group has not reached again.
  const bool has_reached_target = is_alone && entry.target && voters == entry.target->voters;
  if (!(is_alone && seen.is_quarantined) && (status.role != Role::leader || has_reached_target)) return 0;
  return kForked | only_if(!is_alone, kDoubtful);
}

Facts facts_within_history(const Agent::Seen& seen, const GroupEntry& entry) {
  const Status& status = seen.status;
  const NodeId self = status.identity.node;
  if (const Facts facts = facts_of_old_leader(seen, entry)) return facts;
  // During a move, the group may have any of the members that it has had since the move began.
  if (entry.target || entry.needs(self)) return 0;
  const bool is_leaver = must_leave(entry, self);
  // A damaged leaver may have no peer for its repair. If it were a member again, a leader would report that.
  if (!status.repair.empty()) return only_if(is_leaver, kDoubtful);
  if (is_newer_member(status, entry)) return 0;
  if (status.is_removed) return kRemoved;
  if (is_leaver) return could_go_on_alone(status, entry) ? kForked : kRemoved;
  // An older copy of a disk brings back replicas that have left, and no leader tells them. One that an operator adds
  // by hand has a leader, or no log. The copy may have the entry that removes the replica, but not its commit.
  const bool has_left = status.configuration_at.index <= entry.seen_at && !core::is_member(status.configuration, self);
  const bool is_outdated = has_left || status.log_last.index < entry.seen_at;
  return only_if(!status.leader && status.log_last != LogId{} && is_outdated, kDoubtful);
}

Facts facts_of_other_history(const Agent::Seen& seen, const GroupEntry& entry) {
  const Incarnation history = history_of(seen);
  if (contains(entry.ancestors, history) || base::supersedes(entry.founder, history)) return kReplaced;
  // A placement that was recovered from an older copy may have missed a recovery of the group.
  if (base::supersedes(history, entry.founder) && !seen.is_foreign && !has_no_entry(seen.status)) return 0;
  // The leader may still replace a founder that was never committed.
  return kOther | only_if(seen.founder == Incarnation{} && !seen.is_foreign, kDoubtful);
}

Facts facts_of(const Agent::Seen& seen, const GroupEntry* entry) {
  const Status& status = seen.status;
  const Incarnation history = history_of(seen);
  const bool is_leaver = entry != nullptr && must_leave(*entry, status.identity.node);
  if (status.failure && status.failure->error == errc::identity_mismatch) return kOther;
  if (entry != nullptr && entry->state == GroupEntry::State::deleted) {
    // A group that has never reported a leader has no founder in the map.
    const bool is_of_entry =
        entry->founder == Incarnation{} ? is_leaver && !seen.is_foreign : history == entry->founder;
    return is_of_entry ? kDeleted : kOther;
  }
  if (entry != nullptr && entry->founder != Incarnation{} && history != Incarnation{})
    return history == entry->founder ? facts_within_history(seen, *entry) : facts_of_other_history(seen, *entry);
  // One of the two names no history, so nothing but its emptiness could prove the replica redundant.
  if (seen.is_foreign) return kOther;
  return only_if(is_leaver, status.repair.empty() ? kUnwanted : kDoubtful);
}

}  // namespace

std::optional<Verdict> verdict_on(const Agent::Seen& seen, const GroupEntry* entry) {
  const Facts facts = facts_of(seen, entry);
  return facts == 0 ? std::nullopt : look_up(facts | kUnwanted | only_if(has_no_entry(seen.status), kEmpty));
}

/// A host that takes part in its removal has deleted all replicas before. One that was away may have been taken for
/// lost, and may have gone on with other such hosts.
Verdict verdict_after_removal(const Status& status) {
  return look_up(has_no_entry(status) ? kEmpty : kForked).value();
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
