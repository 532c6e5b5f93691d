// Who a node is and what it knows beyond its log: its cluster, the incarnations of others, and entries that it lost.
#include "specification/specification.hpp"

#include <algorithm>

namespace libraft::testkit {
namespace {

bool are_different(Incarnation a, Incarnation b) {
  return a != b && a != Incarnation{} && b != Incarnation{};
}

bool is_order(const MessageBody& body) {
  return std::holds_alternative<AppendEntries>(body) || std::holds_alternative<InstallSnapshot>(body) ||
         std::holds_alternative<TimeoutNow>(body);
}

}  // namespace

/// Others may count this node for the replica that its host has removed, so it helps to elect no older log (§3.6.1).
/// That ends in another history, and with an entry that names its own disk.
bool Specification::is_behind_tombstone(const CoreStep& step, LogId last) const {
  if (last >= step.tombstone.last || are_different(step.tombstone.founder, members().founder)) return false;
  return std::none_of(members().voters.begin(), members().voters.end(), [this](const Peer& voter) {
    return voter.id == self_.node && voter.incarnation == self_.incarnation;
  });
}

/// The driver sends snapshots, which name the founder themselves.
Incarnation Specification::founder_named(const Message& message) {
  const auto* const install = std::get_if<InstallSnapshot>(&message.body);
  return install != nullptr ? install->meta.configuration.value.founder : message.route.founder;
}

/// A message of a cluster that started anew with the same id changes nothing and gets no reply. A leader whose term is
/// over may have named a founder that was never committed, so it gets the usual answer. A node without a committed
/// founder knows another cluster by what Raft rules out within one: two leaders in a term (§3.4), or an entry that
/// follows different ones in two logs (§3.5). The founder of an only voter cannot fail to be committed.
bool Specification::is_foreign(const Message& message) const {
  const Incarnation theirs = founder_named(message);
  const Term term = term_of(message.body);
  if (is_order(message.body) && term < term_) return false;
  if (are_different(theirs, founder_)) return true;
  if (!is_order(message.body)) return false;
  if (are_different(theirs, committed_members().founder)) return true;
  if (role_ == Role::follower && leader_ && term == term_ && are_different(theirs, leader_route_.founder)) return true;
  if (!are_different(theirs, members().founder)) return false;
  if (members().voters.size() == 1 && members().voters.front().id == self_.node) return true;
  std::vector<LogId> named;
  if (const auto* install = std::get_if<InstallSnapshot>(&message.body)) named.push_back(install->meta.last);
  if (const auto* append = std::get_if<AppendEntries>(&message.body)) {
    named.push_back(append->previous);
    for (const Entry& entry : append->entries) named.push_back(entry.id);
  }
  return term == log_.last().term ||
         std::any_of(named.begin(), named.end(), [&](LogId id) { return follows_founding(id); });
}

bool Specification::is_foreign(const SnapshotMeta& meta) const {
  const Incarnation theirs = meta.configuration.value.founder;
  return are_different(theirs, founder_) || (are_different(theirs, members().founder) && follows_founding(meta.last));
}

/// Returns true if the log has this entry, and it is not older than the founder, which is not committed.
bool Specification::follows_founding(LogId id) const {
  return log_.has(id) && id.index >= members_.newest().at.index;
}

/// Returns true if the message is for another incarnation of this node, or if another incarnation of the leader speaks
/// in its place (§3.4).
bool Specification::is_misdirected(const Message& message) const {
  const Routing& route = message.route;
  if (route.to_incarnation != Incarnation{} && route.to_incarnation != self_.incarnation) return true;
  const bool is_leaders = is_order(message.body) || std::holds_alternative<ReadIndexReply>(message.body);
  return is_leaders && role_ == Role::follower && leader_ == route.from && term_of(message.body) == term_ &&
         are_different(route.from_incarnation, leader_route_.from_incarnation) && !is_foreign(message);
}

/// Only a leader names a founder before it is committed. Its snapshots and its commit index prove a commit all the
/// same.
void Specification::learn_of_cluster(const Message& message) {
  if (founder_named(message) == Incarnation{} || std::holds_alternative<TimeoutNow>(message.body)) return;
  const auto* append = std::get_if<AppendEntries>(&message.body);
  if (append == nullptr || append->commit > LogIndex{}) cluster_exists_ = true;
}

/// A vote of a node that knows another founder to be committed elects nobody.
bool Specification::is_vote_of_cluster(const Routing& route) const {
  return !are_different(route.founder, members().founder);
}

/// A log without the beginning of the cluster would begin another one.
bool Specification::would_found_again() const {
  return awaits_cluster() || are_different(founder_, members().founder);
}

void Specification::judge_identity(const CoreStatus& after) {
  if (founder_ == Incarnation{}) founder_ = committed_members().founder;
  must(after.founder == founder_, "the committed bootstrap id is said to be {}, and is {}", after.founder.value,
       founder_.value);
  must(after.awaits_cluster == awaits_cluster(), "a node with a log up to {} {} that it awaits the cluster",
       log_.last().index.value, after.awaits_cluster ? "says" : "does not say");
  loss_.reach(members(), log_.last());
  if (!after.loss.is_suspected && loss_.may_end_suspicion(log_.last())) loss_.end_suspicion();
  must(after.loss.last == loss_.loss().last, "the log is said to lack entries up to {}, and lacks them up to {}",
       after.loss.last.index.value, loss_.loss().last.index.value);
  must(after.loss.is_suspected == loss_.loss().is_suspected, "the possible log loss {}",
       after.loss.is_suspected ? "goes on without a reason" : "ends too early");
}

}  // namespace libraft::testkit
