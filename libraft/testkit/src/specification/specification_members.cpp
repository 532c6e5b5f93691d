// Changes of members (§4): which configuration may follow another, what a request may end with, and whose messages are
// refused.
#include "specification/specification.hpp"

#include <libraft/codec.hpp>

#include <algorithm>

namespace libraft::testkit {
namespace {

std::set<NodeId> ids_of(const std::vector<Peer>& peers) {
  std::set<NodeId> ids;
  for (const Peer& peer : peers) ids.insert(peer.id);
  return ids;
}

const Peer* find(const std::vector<Peer>& peers, NodeId node) {
  const auto found = std::find_if(peers.begin(), peers.end(), [&](const Peer& peer) { return peer.id == node; });
  return found == peers.end() ? nullptr : &*found;
}

/// Returns true if there is a voter, and each node is listed once.
bool is_valid(const std::vector<Peer>& voters, const std::vector<Peer>& learners) {
  std::set<NodeId> ids = ids_of(voters);
  ids.merge(ids_of(learners));
  return !voters.empty() && ids.size() == voters.size() + learners.size() && ids.count(NodeId{}) == 0;
}

MemberAttributes updated(const MemberAttributes& old, const MemberUpdate& update) {
  return {update.id, update.priority.value_or(old.priority), update.metadata.value_or(old.metadata)};
}

}  // namespace

void Specification::judge_refused(const CoreStep& step) {
  const auto& refused = step.effects.refused;
  if (!refused) return;
  const auto* received = std::get_if<MessageReceived>(&step.event);
  if (!must(received != nullptr, "node {} is refused, and no message came", refused->node.value)) return;
  const Routing& route = received->message.route;
  must(refused->node == route.from && refused->incarnation == route.from_incarnation,
       "node {} is refused, and the message came from node {}", refused->node.value, route.from.value);
  if (refused->reason == PeerRefused::Reason::another_cluster) {
    must(turn_.is_foreign, "node {} is refused as a member of another cluster, and belongs to this one",
         route.from.value);
    return;
  }
  const NodeDisk sender{route.from, route.from_incarnation};
  const bool is_other_self = route.from == self_.node && route.from_incarnation != self_.incarnation;
  must(is_other_self || knows_other_disk(sender), "node {} is refused for its disk, and no other disk is known",
       route.from.value);
}

/// Returns true if another disk with the id of `sender` is recorded or has answered.
bool Specification::knows_other_disk(const NodeDisk& sender) const {
  const auto is_other = [&](const Peer& peer) {
    return peer.id == sender.node && peer.incarnation != Incarnation{} && peer.incarnation != sender.disk;
  };
  if (any_voter(members(), is_other)) return true;
  const auto follower = leadership_.followers.find(sender.node);
  return follower != leadership_.followers.end() &&
         std::any_of(follower->second.disks.begin(), follower->second.disks.end(),
                     [&](const auto& disk) { return disk.first != sender.disk; });
}

/// Returns true if another disk of the node has acknowledged the entry at `index`.
bool Specification::has_other_disk_with(const NodeDisk& disk, LogIndex index) const {
  const auto follower = leadership_.followers.find(disk.node);
  return follower != leadership_.followers.end() &&
         std::any_of(follower->second.disks.begin(), follower->second.disks.end(),
                     [&](const auto& known) { return known.first != disk.disk && known.second.match >= index; });
}

bool Specification::has_answered(const NodeDisk& disk) const {
  const auto follower = leadership_.followers.find(disk.node);
  return follower != leadership_.followers.end() && follower->second.disks.count(disk.disk) > 0;
}

/// A node tells a candidate that it is removed if the candidate lacks the committed configuration without it (§4.2.2).
/// But a candidate whose log ends later may know a newer configuration, which contains it. It may be the only node that
/// can still be elected, so it must not be told.
Specification::Verdict Specification::removal_of(const NodeDisk& candidate, Term term, LogId last) const {
  const bool is_voter = has_voter(members(), candidate) || has_voter(committed_members(), candidate);
  if (is_voter || last > log_.last()) return Verdict::no;
  // A candidate whose term is behind asks again. A node can wait until it knows that its newest configuration is
  // committed.
  const LogId at = members_.newest().at;
  const bool is_known = at.index <= commit_ && last < at && term > term_ && !has_member(members(), candidate.node);
  return is_known ? Verdict::yes : Verdict::free;
}

/// A node can still be needed as a leader until its removal is committed (§4.2.2).
bool Specification::may_campaign() const {
  return !is_told_removed_ && !would_found_again() && (has_voter(members(), self()) || !is_leaving());
}

/// A node can say that it is removed when another node has told it, or when its committed configuration lacks it. In
/// the second case, it may also have been added again. A node that joins is not removed, although the configurations at
/// the beginning of its log lack it. After a snapshot, it may have forgotten that beginning.
void Specification::judge_removed(bool is_removed) {
  const bool is_member = has_member(members(), self()) || has_member(committed_members(), self());
  const bool is_joining =
      disk_.snapshot() == LogId{} && members_.at({}).value.voters.empty() && !members_.ever_had(self_.node);
  must(!is_removed || is_told_removed_ || !(is_member || is_joining),
       "a node says that it is removed, and is not (§4.2.2)");
  must(is_removed || !is_told_removed_, "a node was told that it is removed, and does not say so (§4.2.2)");
}

/// A removed node stops to campaign when another node tells it (§4.2.2). `is_asking` says whether the node waits for
/// this answer. An older answer may count only if the own configuration lacks the node too: the node may have been
/// added again since, and may be the only one that can be elected. A leader needs no answer. Returns true if the answer
/// counts.
bool Specification::retire(const CoreStep& step, Verdict is_asking) {
  const bool is_allowed = role_ != Role::leader && (is_asking == Verdict::free || !has_voter(members(), self()));
  if (is_asking != Verdict::yes && !(is_allowed && step.after.is_removed)) return false;
  is_told_removed_ = true;
  role_ = Role::follower;
  return true;
}

void Specification::update_followers() {
  const Configuration& now = members();
  for (const auto* peers : {&now.voters, &now.outgoing_voters, &now.learners}) {
    for (const Peer& peer : *peers) {
      if (peer.id == self_.node || leadership_.followers.count(peer.id) > 0) continue;
      leadership_.followers[peer.id].first_round = log_.last().index;
    }
  }
  std::erase_if(leadership_.followers, [&](const auto& follower) { return !has_member(now, follower.first); });
}

void Specification::take(const CoreStep&, const ChangeRequested& asked) {
  for (auto& [id, change] : changes_) change.is_replaced = true;
  changes_.emplace(asked.id, Change{asked, false});
}

/// A leader may append a configuration in any step, but only after the one before is committed (§4.3). It is in force
/// at once (§4.1).
void Specification::append_configuration(const CoreStep& step) {
  if (role_ != Role::leader) return;
  if (leadership_.is_founding) {
    if (!step.effects.persist || step.effects.persist->entries.empty()) return;
    leadership_.is_founding = false;
    log_.append(term_);
    ++turn_.appended;
  }
  const Configuration before = members();
  const bool begins_term = leadership_.term_start == log_.last().index && turn_.appended == 1;
  const Entries written = step.effects.persist ? step.effects.persist->entries : Entries{};
  if (written.empty() || written.back().kind != EntryKind::configuration) {
    must(!begins_term || before.founder != Incarnation{} || self_.incarnation == Incarnation{},
         "the first leader does not begin with a configuration that records the disks");
    return;
  }
  const auto after = decode_configuration(written.back().data);
  if (!must(static_cast<bool>(after), "a leader appends a configuration that cannot be read")) return;
  must(members_.newest().at.index <= commit_, "a configuration follows that of entry {}, which is not committed (§4.3)",
       members_.newest().at.index.value);
  // The configuration can take the place of the no-op.
  if (!begins_term || written.size() > 1) {
    log_.append(term_);
    ++turn_.appended;
  }
  turn_.has_configuration = true;
  judge_founding(before, *after);
  judge_voters(before, *after);
  judge_goal(before, *after);
  judge_attributes(before, *after);
  members_.append({log_.last(), *after});
  update_followers();
  is_commit_late_ = true;
  advance_commit(step.after);
}

/// The first leader names itself as the founder, and records the disks that elected it.
void Specification::judge_founding(const Configuration& before, const Configuration& after) {
  const Incarnation founder = before.founder == Incarnation{} ? self_.incarnation : before.founder;
  must(after.founder == founder, "the bootstrap id of the cluster becomes {}, and must be {}", after.founder.value,
       founder.value);
  if (before.founder != Incarnation{}) return;
  for (const NodeDisk& elector : candidacy_.votes.counted) {
    const Peer* const voter = find(after.voters, elector.node);
    must(voter == nullptr || voter->incarnation == elector.disk,
         "the disk with which node {} voted for the first leader is not recorded", elector.node.value);
  }
}

/// Two configurations that follow each other have one list of voters in common, so that a majority of one and a
/// majority of the other always share a voter (§4.3).
void Specification::judge_voters(const Configuration& before, const Configuration& after) {
  must(is_valid(after.voters, after.learners), "a configuration has no voters, or lists a node twice");
  const std::set<NodeId> voters = ids_of(after.voters);
  const std::set<NodeId> outgoing = ids_of(after.outgoing_voters);
  if (!before.outgoing_voters.empty() && outgoing.empty()) {
    must(voters == ids_of(before.voters), "joint consensus ends with other voters than its new ones (§4.3)");
    judge_disks(before.voters, after.voters);
  } else if (before.outgoing_voters.empty() && !outgoing.empty()) {
    must(outgoing == ids_of(before.voters), "joint consensus begins without the old voters (§4.3)");
    judge_disks(before.voters, after.outgoing_voters);
    judge_caught_up(before.voters, after.voters);
  } else {
    must(voters == ids_of(before.voters) && outgoing == ids_of(before.outgoing_voters),
         "the voters change without joint consensus (§4.3)");
    judge_disks(before.voters, after.voters);
    judge_disks(before.outgoing_voters, after.outgoing_voters);
  }
}

/// A disk is recorded when it has answered. After that, another disk takes its place only by joint consensus.
void Specification::judge_disks(const std::vector<Peer>& before, const std::vector<Peer>& after) {
  for (const Peer& voter : after) {
    const Peer* const old = find(before, voter.id);
    if (old == nullptr || old->incarnation == voter.incarnation) continue;
    must(old->incarnation == Incarnation{}, "the disk of voter {} changes without joint consensus", voter.id.value);
    must(voter.id == self_.node ? voter.incarnation == self_.incarnation : has_answered({voter.id, voter.incarnation}),
         "a disk of node {} is recorded that has not answered", voter.id.value);
  }
}

/// A new voter, or a new disk of an old one, has received at least what was in the log when the leader first sent to it
/// (§4.2.1).
void Specification::judge_caught_up(const std::vector<Peer>& before, const std::vector<Peer>& after) {
  for (const Peer& voter : after) {
    const Peer* const old = find(before, voter.id);
    if (old != nullptr && old->incarnation == voter.incarnation) continue;
    if (voter.id == self_.node) {
      must(counts_for(voter, self()), "a leader names another disk than its own as its own");
      continue;
    }
    const auto follower = leadership_.followers.find(voter.id);
    const bool has_caught_up =
        follower != leadership_.followers.end() &&
        std::any_of(follower->second.disks.begin(), follower->second.disks.end(), [&](const auto& known) {
          return counts_for(voter, {voter.id, known.first}) && known.second.match >= follower->second.first_round;
        });
    must(has_caught_up, "node {} becomes a voter before it has caught up (§4.2.1)", voter.id.value);
  }
}

/// Members change only towards a goal that was requested. The goal stays until the members are those of the goal,
/// because the client is then told that the change is complete.
void Specification::judge_goal(const Configuration& before, const Configuration& after) {
  const PlainMembers now(after);
  const PlainMembers goal = after.goal ? PlainMembers(*after.goal) : now;
  const PlainMembers wanted = before.goal ? PlainMembers(*before.goal) : PlainMembers(before);
  const bool is_asked = std::any_of(changes_.begin(), changes_.end(),
                                    [&](const auto& change) { return PlainMembers(change.second.asked.goal) == goal; });
  must(goal == wanted || is_asked, "a leader changes the members to others than those that were requested (§4.3)");
  must(after.goal || !before.goal || after.outgoing_voters.empty(), "a goal is forgotten in joint consensus (§4.3)");
  if (!after.goal) return;
  for (const auto* peers : {&goal.voters, &goal.learners}) {
    for (const auto& [id, address] : *peers)
      must(has_member(after, id), "node {} shall become a member, and gets no entries (§4.2.1)", id.value);
  }
  const std::set<NodeId> voters = ids_of(after.voters);
  // On the way to the goal, only its voters may be added, and at most as many others may leave.
  const auto is_wanted = [&](NodeId id) { return lists(after.goal->voters, id); };
  const auto is_old_or_wanted = [&](NodeId id) { return is_wanted(id) || lists(before.voters, id); };
  const auto is_kept = [&](const Peer& old) { return voters.contains(old.id) || !is_wanted(old.id); };
  const bool is_on_the_way = voters.size() >= before.voters.size() &&
                             std::all_of(voters.begin(), voters.end(), is_old_or_wanted) &&
                             std::all_of(before.voters.begin(), before.voters.end(), is_kept);
  must(is_on_the_way || voters == ids_of(after.goal->voters), "the new voters are not those of the goal (§4.3)");
  for (const Peer& learner : after.learners) {
    must(has_member(before, learner.id) || goal.voters.count(learner.id) > 0 || goal.learners.count(learner.id) > 0,
         "node {} becomes a learner, and nobody asked for it", learner.id.value);
  }
}

/// The attributes of a member change only as requested, or when the cluster gets its first ones. They end with it.
void Specification::judge_attributes(const Configuration& before, const Configuration& after) {
  for (const MemberAttributes& member : after.attributes)
    must(has_member(after, member.id), "node {} has attributes, and is no member", member.id.value);
  if (before.versions.cluster < kOldestClusterVersion && before.attributes.empty()) return;
  for (const auto* list : {&before.attributes, &after.attributes}) {
    for (const MemberAttributes& member : *list) {
      const MemberAttributes old = attributes_of(before, member.id);
      const MemberAttributes now = attributes_of(after, member.id);
      const bool is_asked = std::any_of(changes_.begin(), changes_.end(), [&](const auto& change) {
        const std::optional<MemberUpdate>& update = change.second.asked.update;
        return update && now == updated(old, *update);
      });
      must(now == old || is_asked || !has_member(after, member.id),
           "the attributes of node {} change, and nobody asked for it", member.id.value);
    }
  }
}

void Specification::judge_update(const ChangeOutcome& outcome, const MemberUpdate& update) {
  if (outcome.error) {
    must(outcome.error != errc::not_leader || role_ != Role::leader, "a leader refuses update {} as not_leader",
         outcome.id.value);
    must(outcome.error != errc::cluster_too_old, "update {} is refused for a version", outcome.id.value);
    return;
  }
  const MemberAttributes now = attributes_of(members(), update.id);
  must(has_led() && turn_.has_configuration && has_member(members(), update.id) && now == updated(now, update),
       "update {} is said to be in the log, and is not", outcome.id.value);
}

/// A change succeeds when its goal is in the log. If it fails, nothing of it is.
void Specification::judge_change(const ChangeOutcome& outcome) {
  const auto [oldest, end] = changes_.equal_range(outcome.id);
  if (!must(oldest != end, "change {} ends, which does not wait", outcome.id.value)) return;
  const auto found = outcome.error == errc::overloaded ? std::prev(end) : oldest;
  const Change change = found->second;
  changes_.erase(found);
  const ChangeRequested& asked = change.asked;
  if (asked.update) return judge_update(outcome, *asked.update);
  const bool is_expected = !asked.only_after || *asked.only_after == turn_.configuration_at;
  const bool is_goal_valid = is_valid(asked.goal.voters, asked.goal.learners);
  const std::error_code error = outcome.error;
  if (error) {
    const std::size_t others = asked.goal.voters.size() - std::size_t{lists(asked.goal.voters, self_.node)};
    must(error != errc::not_leader || role_ != Role::leader, "a leader refuses change {} as not_leader",
         outcome.id.value);
    must(error != errc::membership_changed || !is_expected || change.is_replaced,
         "change {} ends with membership_changed, and the members are those that were expected", outcome.id.value);
    must(error != errc::no_majority || (!asked.allow_silent_majority && 2 * others >= asked.goal.voters.size()),
         "change {} ends with no_majority, and the leader itself is one", outcome.id.value);
    must(error != errc::invalid_argument || !is_goal_valid, "change {} is valid, and is refused as invalid",
         outcome.id.value);
    must(error != errc::transfer_in_progress || !transfers_.empty() || is_leaving(),
         "change {} is refused without a transfer", outcome.id.value);
    must(error == condition::retry_safe || error == errc::membership_changed || error == errc::no_majority ||
             error == errc::invalid_argument,
         "change {} is not done, and ends with {}", outcome.id.value, error.message());
    return;
  }
  must(has_led(), "change {} is accepted by a node that does not lead (§4.3)", outcome.id.value);
  must(is_goal_valid, "change {} is accepted, and its goal has no voters or lists a node twice", outcome.id.value);
  must(is_expected, "change {} is accepted, and other members were expected", outcome.id.value);
  // If two changes waited, the second one can have replaced the first one in the same step.
  const auto is_goal_of = [&](const Configuration& now) {
    return (now.goal ? PlainMembers(*now.goal) : PlainMembers(now)) == PlainMembers(asked.goal);
  };
  must(is_goal_of(members()) || is_goal_of(members_.at(turn_.configuration_at.index).value),
       "change {} is said to be in the log, and is not (§4.3)", outcome.id.value);
}

}  // namespace libraft::testkit
