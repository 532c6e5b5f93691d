// The check of a step, and the rules that do not depend on a single event: roles, elections and the commit index.
#include "specification/specification.hpp"

namespace libraft::testkit {
namespace {

/// Returns the highest index that a majority has reached.
template <class Reached>
LogIndex majority_index(const std::vector<Peer>& voters, const Reached& reached) {
  LogIndex best;
  for (const Peer& candidate : voters) {
    const LogIndex index = reached(candidate);
    if (index <= best) continue;
    std::size_t count = 0;
    for (const Peer& voter : voters) count += std::size_t{reached(voter) >= index};
    if (2 * count > voters.size()) best = index;
  }
  return best;
}

bool has_vote(const std::set<NodeDisk>& votes, const Peer& voter) {
  return std::any_of(votes.begin(), votes.end(), [&](const NodeDisk& vote) { return counts_for(voter, vote); });
}

}  // namespace

Specification::Specification(const CoreOptions& options, const CoreStart& start, const CoreStatus& begin)
    : options_(options),
      applies_durable_only_(start.apply_durable_only),
      self_(start.recovered.identity),
      now_(begin),
      term_(start.recovered.hard_state.term),
      vote_(start.recovered.hard_state.vote),
      log_(start.recovered),
      members_(start.recovered.configurations),
      loss_(start.recovered, members(), options_.torn_write_patience != Duration::max()),
      founder_(start.founder),
      cluster_exists_(start.cluster_exists || start.founder != Incarnation{}),
      bootstraps_with_majority_(start.bootstraps_with_majority),
      disk_(start.recovered),
      commit_(begin.commit),
      handed_out_(begin.applied),
      applied_(begin.applied) {
  must(applied_ == std::max(disk_.snapshot().index, start.applied),
       "a node starts with {} applied, and its machine has {}", applied_.value, start.applied.value);
  must(begin.role == Role::follower && !begin.leader, "a node starts as a follower that knows of no leader (§3.4)");
  must(begin.term == term_ && begin.vote == vote_, "term and vote are those on disk (§3.8)");
  must(begin.log_start == log_.start() && begin.log_last == log_.last(), "the log is the one on disk (§3.8)");
  must(disk_.snapshot() == LogId{} ? log_.start() == LogId{} : log_.has(disk_.snapshot()),
       "a node starts with a log from {} to {} and a snapshot up to {} (§5)", log_.start().index.value,
       log_.last().index.value, disk_.snapshot().index.value);
  must(commit_ == std::max(disk_.snapshot().index, applied_) && commit_ <= log_.last().index,
       "a node starts with commit index {}, applied {}, a snapshot up to {} and a log up to {} (§3.8)", commit_.value,
       applied_.value, disk_.snapshot().index.value, log_.last().index.value);
  judge_identity(begin);
}

std::optional<std::string> Specification::judge(const CoreStep& step) {
  if (violation_) return violation_;
  turn_.hard_state = {term_, vote_};
  turn_.of_term = disk_.of_term();
  turn_.configuration_at = members_.newest().at;
  must(step.before == now_, "the status changed between two steps");
  if (step.is_loss_accepted) loss_.accept();
  std::visit([&](const auto& event) { take(step, event); }, step.event);
  judge_refused(step);
  judge_loss(step);
  conclude_election(step);
  advance_commit(step.after);
  append_configuration(step);
  resign(step.after);
  judge_role(step.after);
  judge_batch(step);
  judge_log(step.after);
  judge_identity(step.after);
  judge_machine(step);
  judge_outcomes(step);
  judge_reading(step.effects);
  judge_messages(step.effects);
  now_ = step.after;
  turn_ = {};
  return violation_;
}

/// A higher term makes every node a follower (§3.3).
void Specification::update_term(Term term) {
  if (term <= term_) return;
  term_ = term;
  vote_.reset();
  voted_for_.reset();
  leader_.reset();
  role_ = Role::follower;
  asked_.clear();
}

/// The node begins the next term and votes for itself (§3.4). The vote counts when it is durable.
void Specification::campaign() {
  term_ = {term_.value + 1};
  vote_ = self_.node;
  voted_for_.reset();
  leader_.reset();
  role_ = Role::candidate;
  asked_.clear();
  candidacy_.votes = {};
  candidacy_.is_transfer = false;
}

bool Specification::elects(const auto& has_voted) const {
  return is_quorum(members(), has_voted) && (!needs_all_votes() || std::ranges::all_of(members().voters, has_voted));
}

/// A candidate raises its term only when a quorum would vote for it (§9.6).
void Specification::conclude_pre_vote(const CoreStep& step) {
  if (awaits_cluster()) return;
  const bool has_raised = step.after.role == Role::candidate && step.after.term == Term{term_.value + 1};
  const auto& votes = has_raised ? candidacy_.pre_votes.given : candidacy_.pre_votes.counted;
  if (elects([&](const Peer& voter) { return has_vote(votes, voter); })) campaign();
}

/// A quorum of votes makes a leader (§3.4), which begins its term with an entry of its own (§6.4).
void Specification::conclude_election(const CoreStep& step) {
  if (awaits_cluster() && role_ == Role::leader) leader_.reset();
  if (awaits_cluster()) role_ = Role::follower;
  if (role_ != Role::candidate) return;
  const bool is_whole =
      !is_behind_tombstone(step, log_.last()) &&
      (step.after.role == Role::leader ? loss_.may_trust(log_.last()) : loss_.must_trust(log_.last()));
  const bool has_own = disk_.of_term() != PersistId{} && disk_.is_done(disk_.of_term()) && vote_ == self_.node &&
                       turn_.hard_state == HardState{term_, vote_};
  const auto& votes = step.after.role == Role::leader ? candidacy_.votes.given : candidacy_.votes.counted;
  const auto has_voted = [&](const Peer& voter) {
    return voter.id == self_.node ? has_own && is_whole && counts_for(voter, self()) : has_vote(votes, voter);
  };
  if (!elects(has_voted)) return;
  role_ = Role::leader;
  leader_ = self_.node;
  leadership_ = {};
  forwarded_reads_.clear();
  update_followers();
  for (const auto* answers : {&candidacy_.votes.given, &candidacy_.votes.refused}) {
    for (const NodeDisk& voter : *answers) know_disk(voter);
  }
  leadership_.term_start = next(log_.last().index);
  leadership_.is_founding = log_.last() == LogId{};
  if (leadership_.is_founding) return;
  log_.append(term_);
  turn_.appended = 1;
}

/// Returns the last entry that is durable on a quorum. If two disks of a node have answered, the leader may follow only
/// one of them. The other one then counts only if `with_all_disks` is set.
LogIndex Specification::quorum_match(bool with_all_disks) const {
  const auto match = [&](const Peer& voter) {
    if (voter.id == self_.node) return counts_for(voter, self()) ? disk_.durable() : LogIndex{};
    const auto follower = leadership_.followers.find(voter.id);
    const bool is_certain = follower != leadership_.followers.end() && follower->second.disks.size() == 1;
    return is_certain || with_all_disks ? reached(voter, &Disk::match) : LogIndex{};
  };
  const LogIndex index = majority_index(members().voters, match);
  if (members().outgoing_voters.empty()) return index;
  return std::min(index, majority_index(members().outgoing_voters, match));
}

/// An entry of the current term is committed once it is durable on a quorum, with all entries before it (§3.6.2). A new
/// configuration can make an entry committed that was not before. The leader may notice that with the next
/// acknowledgement or write.
void Specification::advance_commit(const CoreStatus& after) {
  if (role_ != Role::leader) return;
  const LogIndex least = is_commit_late_ ? commit_ : quorum_match(false);
  const LogIndex most = quorum_match(true);
  const LogIndex index = after.commit >= least && after.commit <= most ? after.commit : least;
  if (index > commit_ && log_.term_at(index) == term_) commit_ = index;
}

/// A leader that is no voter any more hands over or steps down when its removal is committed (§4.2.2).
void Specification::resign(const CoreStatus& after) {
  if (role_ != Role::leader || after.role != Role::follower || !is_leaving()) return;
  role_ = Role::follower;
  leader_.reset();
}

void Specification::judge_role(const CoreStatus& after) {
  const auto id = [](const std::optional<NodeId>& node) { return node ? node->value : 0; };
  must(after.term == term_, "the term is {}, and must be {} (§3.3)", after.term.value, term_.value);
  must(after.role == role_, "the node is a {} in term {}, and must be a {} (§3.3, §3.4)", to_string(after.role),
       term_.value, to_string(role_));
  must(after.vote == vote_, "the vote in term {} is {}, and must be {} (§3.4, §3.6.1)", term_.value, id(after.vote),
       id(vote_));
  must(after.leader == leader_, "the leader of term {} is {}, and must be {} (§3.4)", term_.value, id(after.leader),
       id(leader_));
}

void Specification::judge_log(const CoreStatus& after) {
  judge_removed(after.is_removed);
  must(after.log_last == log_.last(), "the log ends with {} of term {}, and must end with {} of term {} (§3.5)",
       after.log_last.index.value, after.log_last.term.value, log_.last().index.value, log_.last().term.value);
  must(after.log_start == log_.start(), "the log starts after {}, and must start after {} (§5)",
       after.log_start.index.value, log_.start().index.value);
  must(after.commit == commit_, "the commit index is {}, and must be {} (§3.5, §3.6.2)", after.commit.value,
       commit_.value);
  must(after.applied == applied_, "applied is {}, and must be {}", after.applied.value, applied_.value);
  must(after.durable == durable(), "the log is said to be durable up to {}, and is up to {} (§3.8)",
       after.durable.value, durable().value);
  must(after.snapshot == disk_.snapshot(), "the newest snapshot is said to cover {}, and covers {} (§5)",
       after.snapshot.index.value, disk_.snapshot().index.value);
}

}  // namespace libraft::testkit
