#include "placement/verdict.hpp"

#include "base/descent.hpp"
#include "core/members.hpp"

#include <libraft/error.hpp>

#include <algorithm>

namespace libraft::placement {
namespace {

using Fate = Removal::Fate;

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
std::optional<Verdict> verdict_on_old_leader(const Agent::Seen& seen, const GroupEntry& entry) {
  const Status& status = seen.status;
  const Configuration& members = status.configuration;
  const std::vector<NodeId> voters = replica_set_of(members.voters, {}).voters;
  if (status.configuration_at.index > entry.seen_at || voters == entry.members.voters) return std::nullopt;
  const bool is_alone = voters == std::vector{status.identity.node} && members.outgoing_voters.empty();
  // After the rollback of an only voter, the map has an index that the group has not reached again.
  const bool has_reached_target = is_alone && entry.target && voters == entry.target->voters;
  if (!(is_alone && seen.is_quarantined) && (status.role != Role::leader || has_reached_target)) return std::nullopt;
  return Verdict{Fate::forked, "it is from a rolled-back disk, and its group has changed its voters since", !is_alone};
}

std::optional<Verdict> verdict_within_history(const Agent::Seen& seen, const GroupEntry& entry) {
  const Status& status = seen.status;
  const NodeId self = status.identity.node;
  if (std::optional<Verdict> verdict = verdict_on_old_leader(seen, entry)) return verdict;
  if (entry.target || entry.needs(self)) return std::nullopt;
  const bool is_leaver = must_leave(entry, self);
  if (!status.repair.empty()) {
    // It may have no peer for its repair. If it were a member again, a leader would report that.
    if (!is_leaver) return std::nullopt;
    return Verdict{Fate::set_aside, "it is damaged, and the placement no longer lists it", true};
  }
  if (is_newer_member(status, entry)) return std::nullopt;
  if (is_leaver && !status.is_removed && could_go_on_alone(status, entry))
    return Verdict{Fate::forked, "it has missed its removal, and may have gone on with other former members"};
  if (is_leaver || status.is_removed) return Verdict{Fate::deleted, "its group has removed it by a committed change"};
  // An older copy of a disk brings back replicas that have left, and no leader tells them. One that an operator adds
  // by hand has a leader, or no log.
  if (status.leader || status.log_last == LogId{} || status.log_last.index >= entry.seen_at) return std::nullopt;
  return Verdict{Fate::set_aside, "the placement does not list it, and no leader asks for it", true};
}

std::optional<Verdict> verdict_on_other_history(const Agent::Seen& seen, const GroupEntry& entry) {
  const Incarnation history = history_of(seen);
  if (has_no_entry(seen.status))
    return Verdict{Fate::deleted, "it is empty, and waits for another history of its group"};
  if (contains(entry.ancestors, history) || base::supersedes(entry.founder, history))
    return Verdict{Fate::set_aside, "a recovery or a restore has replaced its history"};
  if (base::supersedes(history, entry.founder) && !seen.is_foreign) return std::nullopt;  // it is newer than the map
  // The leader may still replace a founder that was never committed.
  return Verdict{Fate::set_aside, "it belongs to another history of its group than the placement has",
                 seen.founder == Incarnation{} && !seen.is_foreign};
}

Verdict verdict_after_deletion(const Agent::Seen& seen, const GroupEntry& entry) {
  const bool is_of_entry = entry.founder == Incarnation{}
                               ? must_leave(entry, seen.status.identity.node) && !seen.is_foreign
                               : history_of(seen) == entry.founder;
  if (is_of_entry || has_no_entry(seen.status)) return {Fate::deleted, "its group was deleted"};
  return {Fate::set_aside, "its group was deleted, but it does not show the history that was deleted"};
}

}  // namespace

std::optional<Verdict> verdict_on(const Agent::Seen& seen, const GroupEntry* entry) {
  const Status& status = seen.status;
  if (status.failure && status.failure->error == errc::identity_mismatch)
    return Verdict{Fate::set_aside, "another history of its group is older, or was recovered from it"};
  if (entry != nullptr && entry->state == GroupEntry::State::deleted) return verdict_after_deletion(seen, *entry);
  const Incarnation history = history_of(seen);
  if (entry != nullptr && entry->founder != Incarnation{} && history != Incarnation{})
    return history == entry->founder ? verdict_within_history(seen, *entry) : verdict_on_other_history(seen, *entry);
  // One of the two names no history.
  const bool is_leaver = entry != nullptr && must_leave(*entry, status.identity.node);
  if (!seen.is_foreign && !is_leaver) return std::nullopt;
  if (has_no_entry(status)) return Verdict{Fate::deleted, "it is empty, and the placement does not list it"};
  if (seen.is_foreign)
    return Verdict{Fate::set_aside, "it comes from another cluster, and the placement does not know it"};
  return Verdict{Fate::set_aside, "it does not show its history, and the placement no longer lists it",
                 !status.repair.empty()};
}

}  // namespace libraft::placement
