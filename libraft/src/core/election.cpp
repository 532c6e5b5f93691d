#include "core/election.hpp"

#include "base/assert.hpp"
#include "core/attributes.hpp"
#include "core/campaign_gate.hpp"
#include "core/founder.hpp"
#include "core/grace_period.hpp"
#include "core/impairments.hpp"
#include "core/lost_entries.hpp"
#include "core/role_transition.hpp"
#include "core/timers.hpp"

#include <algorithm>

namespace libraft::core {

namespace {

/// Others may still believe in the leader when the first pre-vote arrives. After so many attempts, the node waits for
/// an election timeout as usual.
constexpr unsigned kHurriedRoundsMax = 3;

/// If a round trip is longer than a turn, two voters grant each other's pre-vote, and split the vote (§9.2). But the
/// request of the earlier one arrives before the answers to the later one, however long the link is. So the later one
/// gives its attempt up, and waits for the request for its vote. In a bootstrap, any second candidate splits the vote.
void yield_turn(Context& context, NodeId candidate) {
  State& state = context.state;
  if (!(is_failover(context) || needs_all_votes(state)) || state.timers.election == kNever) return;
  if (!campaigns_before(state.configuration(), candidate, state.self)) return;
  if (std::holds_alternative<PreCandidate>(state.role)) become_follower(context, state.term, std::nullopt);
  state.timers.election = std::max(state.timers.election, context.now + state.options.election_timeout / 4);
}

template <class Body>
void ask_voters(Context& context, const Body& request, Rests rests) {
  const Configuration& configuration = context.state.configuration();
  for (const NodeId id : members(configuration)) {
    const bool votes = find(configuration.voters, id) != nullptr || find(configuration.outgoing_voters, id) != nullptr;
    if (id != context.state.self && votes) send(context, id, request, rests);
  }
}

/// Returns true if the cluster has removed the node that asks (§4.2.3). A node becomes a voter again only when its log
/// has the committed configuration that added it. Each newer log has that configuration too.
bool was_removed(const State& state, const Routing& route, LogId asker_last) {
  const auto since = state.configurations.since(state.applying.commit);
  return since.front().at.index != LogIndex{} && asker_last < state.log.last() &&
         std::none_of(since.begin(), since.end(),
                      [&](const ConfigurationAt& each) { return is_member(each.value, route.from); });
}

/// Another member says that the cluster has removed this node. Messages of a leader prove the opposite.
void stop_campaigning(Context& context) {
  State& state = context.state;
  context.mark(Mark::told_of_removal);
  become_follower(context, state.term, std::nullopt);
  state.is_removed = true;
  state.timers.election = kNever;
}

/// The log with the later last term is newer. If the terms are equal, the longer log is newer (§3.6.1).
bool is_up_to_date(const Context& context, LogId candidate_last) {
  return candidate_last >= context.state.log.last();
}

/// Returns true if the candidate may lack an entry that this node has acknowledged and lost. See lost_entries.hpp.
bool lacks_lost_entries(const Context& context, LogId candidate_last, LogId floor) {
  if (!is_up_to_date(context, candidate_last) || candidate_last >= floor || floor == context.state.log.last()) {
    return false;
  }
  const bool is_loss_known = candidate_last < pre_vote_floor(context.state);
  context.mark(is_loss_known ? Mark::vote_denied_by_loss : Mark::vote_denied_by_suspicion);
  return true;
}

/// A vote belongs to one incarnation of the candidate. Otherwise, it could elect two leaders in a term (§3.4).
bool is_vote_free(const Context& context, const Routing& route) {
  const State& state = context.state;
  if (route.from == state.self) return false;
  if (state.vote != route.from) return !state.vote;
  if (state.vote_incarnation == route.from_incarnation) return true;
  context.mark(Mark::vote_denied_to_incarnation);
  return false;
}

/// A voter that knows of another founder can only be from another cluster, or this log is no good for a leader.
void count_vote(const Context& context, VoteTally& tally, const Routing& route, bool is_granted) {
  tally.record({route.from, route.from_incarnation}, is_granted && !has_other_founder(context.state, route.founder));
}

/// The own vote counts under the same condition as that for another node: the log must reach `floor`.
bool has_won(const Context& context, const VoteTally& tally, LogId floor) {
  const State& state = context.state;
  if (tally.outcome(state.configuration()) != ElectionOutcome::won) return false;
  const auto has_granted = [&](const Peer& voter) { return tally.has_granted(voter); };
  if (needs_all_votes(state)) return floor == LogId{} && std::ranges::all_of(state.configuration().voters, has_granted);
  if (state.log.last() >= floor) return true;
  const bool is_elected = tally.without(state.disk()).outcome(state.configuration()) == ElectionOutcome::won;
  context.mark(is_elected ? Mark::elected_by_others : Mark::own_vote_not_counted);
  return is_elected;
}

/// Marks each reply from the one on that decided the election.
void mark_if_lost(const Context& context, const VoteTally& tally, Mark mark) {
  if (tally.outcome(context.state.configuration()) == ElectionOutcome::lost) context.mark(mark);
}

/// A candidate does not ask a voter that its log lacks, so that one learns each term late, and finds the vote given.
/// Random timeouts end this only slowly (§3.4, §4.2.3). So the candidate with the older log outwaits the other one.
void wait_for_unknown_candidate(Context& context, const Routing& route, const RequestVote& request) {
  State& state = context.state;
  if (!std::holds_alternative<Candidate>(state.role) || request.last <= state.log.last()) return;
  if (is_voter(state.configuration(), {route.from, route.from_incarnation})) return;
  state.timers.election = std::max(state.timers.election, context.now + 3 * state.options.election_timeout);
}

bool has_leader(const Context& context) {
  return std::holds_alternative<Leader>(context.state.role) || is_leader_recent(context);
}

/// A candidate whose joint configuration a later leader has overwritten needs the vote of a learner with a newer log,
/// and the voters with older logs may need that of the candidate. Then only the learner can win. So it campaigns
/// without its own vote, as a removed voter does (§4.2.2), and hands over when it has replaced that configuration.
void note_refusal(Context& context, LogId candidate_last) {
  State& state = context.state;
  auto* const follower = std::get_if<Follower>(&state.role);
  const std::optional<Membership>& goal = state.configuration().goal;
  if (follower == nullptr || follower->leader || candidate_last.term >= state.log.last().term) return;
  if (!goal || find(goal->voters, state.self) == nullptr) return;
  if (find(state.configuration().learners, state.self) == nullptr) return;
  follower->is_needed_as_candidate = true;
  if (state.timers.election == kNever) arm_election(context);
}

}  // namespace

bool may_campaign(const State& state) {
  if (lacks_founding(state)) return false;
  if (is_voter(state.configuration(), state.disk())) return true;
  const auto* const follower = std::get_if<Follower>(&state.role);
  if (follower != nullptr && follower->is_needed_as_candidate) return true;
  // A removal counts when it is committed. Until then, the cluster may need this node to elect a leader (§4.2.2).
  const ConfigurationAt* before = state.configurations.before_newest();
  const bool is_committed = state.configurations.newest().at.index <= state.applying.commit;
  return before != nullptr && !is_committed && is_voter(before->value, state.disk());
}

void on_election_timeout(Context& context) {
  if (!may_campaign(context.state)) {
    if (lacks_founding(context.state) && is_voter(context.state.configuration(), context.state.disk())) {
      context.mark(Mark::cluster_awaited);
    }
    // Learners and nodes outside the configuration do not campaign. Learners do notice that the leader is gone. A node
    // that joins may not have the configuration that added it, so it keeps the leader as the only sign of that.
    if (is_member(context.state.configuration(), context.state.self)) {
      become_follower(context, context.state.term, std::nullopt);
    }
    context.state.timers.election = kNever;
    return;
  }
  if (is_unfit_to_lead(context.state) || context.now < context.state.timers.rest_until) {  // see giving_way.hpp
    context.mark(Mark::impaired_node_waits);
    become_follower(context, context.state.term, std::nullopt);
    return arm_election(context);
  }
  if (!is_voter(context.state.configuration(), context.state.disk())) context.mark(Mark::removed_node_campaigns);
  if (std::holds_alternative<PreCandidate>(context.state.role)) context.mark(Mark::pre_vote_undecided);
  if (std::holds_alternative<Candidate>(context.state.role)) context.mark(Mark::election_timed_out);
  if (!context.state.options.pre_vote && !needs_all_votes(context.state)) return campaign(context, false);
  become_pre_candidate(context);
  hurry_election(context);
  ask_voters(context, PreVote{{context.state.term.value + 1}, context.state.log.last()}, Rests::on_nothing);
}

void on_connection_lost(Context& context, NodeId peer) {
  State& state = context.state;
  const auto* follower = std::get_if<Follower>(&state.role);
  if (follower == nullptr || follower->leader != peer || !state.options.pre_vote) return;
  // Connections that close again and again must not cause an election each time.
  const bool was_lost_before = state.timers.lost_term != Term{};
  if (was_lost_before && context.now - state.timers.leader_lost < state.options.election_timeout / 4) return;
  context.mark(Mark::leader_connection_lost);
  note_leader_lost(context);
  state.timers.hurried_rounds = kHurriedRoundsMax;
  hurry_election(context);
}

void campaign(Context& context, bool is_transfer) {
  become_candidate(context);
  ask_voters(context, RequestVote{context.state.term, context.state.log.last(), is_transfer}, Rests::on_newest_write);
}

void on_pre_vote(Context& context, const Routing& route, const PreVote& request) {
  const State& state = context.state;
  on_log_shown(context, {route.from, route.from_incarnation}, Term{request.term.value - 1}, request.last);
  const bool is_unfit =
      is_second_founding(context, request.last) || lacks_lost_entries(context, request.last, pre_vote_floor(state));
  const bool is_granted = request.term > state.term && !has_leader(context) && is_up_to_date(context, request.last);
  if (has_leader(context)) context.mark(Mark::pre_vote_denied_beside_leader);
  if (!is_up_to_date(context, request.last)) context.mark(Mark::pre_vote_denied_by_newer_log);
  const bool removed = was_removed(state, route, request.last);
  reply(context, route, PreVoteReply{state.term, request.term, is_granted && !is_unfit, removed}, Rests::on_term_write);
  if (is_granted && !is_unfit) {
    yield_turn(context, route.from);
    yield_to_candidate(context);
  }
  note_refusal(context, request.last);
}

void on_pre_vote_reply(Context& context, const Routing& route, const PreVoteReply& answer) {
  note_round_trip(context);
  auto* candidate = std::get_if<PreCandidate>(&context.state.role);
  const bool is_asking = candidate != nullptr && answer.proposed.value == context.state.term.value + 1;
  // A refusal carries the term that caused it. Otherwise, a node with an old term would be refused forever. A node
  // that awaits the cluster needs no term, and would only carry it to a leader.
  if (answer.term > context.state.term && !awaits_cluster(context.state)) {
    context.mark(Mark::pre_vote_reply_raised_term);
    become_follower(context, answer.term, std::nullopt);
    // A late reply may be older than the configuration that added this node again.
    if (is_asking && answer.removed) stop_campaigning(context);
    return;
  }
  if (!is_asking) return;
  if (answer.removed) return stop_campaigning(context);
  // This is how a voter shows its log that does not campaign, such as an empty one.
  const Disk voter{route.from, route.from_incarnation};
  answer.granted ? on_log_shown(context, voter, answer.term, context.state.log.last())
                 : on_refused_by(context.state, voter);
  count_vote(context, candidate->tally, route, answer.granted);
  mark_if_lost(context, candidate->tally, Mark::pre_vote_lost);
}

bool is_second_founding(const Context& context, LogId last) {
  if (last != LogId{} || !awaits_cluster(context.state)) return false;
  context.mark(Mark::founding_denied);
  return true;
}

bool is_disruptive(const Context& context, const RequestVote& request) {
  return !request.leadership_transfer && has_leader(context);
}

void deny_vote(Context& context, const Routing& route, const RequestVote& request) {
  const bool removed = was_removed(context.state, route, request.last);
  reply(context, route, RequestVoteReply{context.state.term, false, removed}, Rests::on_term_write);
}

void on_request_vote(Context& context, const Routing& route, const RequestVote& request) {
  const State& state = context.state;
  RAFT_ASSERT(request.term == state.term, "the term gate was passed");
  // Whether this node is a voter does not matter. The candidate may have a newer configuration, and counts only the
  // votes of the disks in it (§4.1).
  const bool is_free = is_vote_free(context, route);
  if (!is_free) context.mark(Mark::vote_denied_as_given);
  if (!is_up_to_date(context, request.last)) context.mark(Mark::vote_denied_by_newer_log);
  note_refusal(context, request.last);
  if (!is_free) wait_for_unknown_candidate(context, route, request);
  if (!is_free || !is_up_to_date(context, request.last)) return deny_vote(context, route, request);
  if (lacks_lost_entries(context, request.last, vote_floor(state))) return deny_vote(context, route, request);
  if (state.vote) context.mark(Mark::vote_repeated);
  if (request.leadership_transfer) context.mark(Mark::vote_for_transfer);
  // A pre-candidate can still grant its vote (figure 3.1). Then it waits for another timeout.
  if (std::holds_alternative<PreCandidate>(state.role)) become_follower(context, state.term, std::nullopt);
  grant_vote(context, {route.from, route.from_incarnation});
  reply(context, route, RequestVoteReply{state.term, true}, Rests::on_newest_write);
}

void on_request_vote_reply(Context& context, const Routing& route, const RequestVoteReply& answer) {
  RAFT_ASSERT(answer.term == context.state.term, "the term gate was passed");
  auto* candidate = std::get_if<Candidate>(&context.state.role);
  if (candidate == nullptr) return;
  if (answer.removed) return stop_campaigning(context);
  if (answer.granted)
    on_log_shown(context, {route.from, route.from_incarnation}, answer.term, context.state.log.last());
  count_vote(context, candidate->tally, route, answer.granted);
  mark_if_lost(context, candidate->tally, Mark::election_lost);
}

void on_stale_vote_reply(Context& context, const RequestVoteReply& answer) {
  // If there are entries of a later term, a leader has added this node again since.
  const bool is_news = answer.removed && answer.term >= context.state.log.last().term;
  if (is_news && std::holds_alternative<Candidate>(context.state.role)) stop_campaigning(context);
}

void on_vote_persisted(Context& context, PersistId upto) {
  auto* candidate = std::get_if<Candidate>(&context.state.role);
  if (candidate == nullptr) return;
  if (candidate->vote_write > upto) return context.mark(Mark::vote_write_overtaken);
  candidate->tally.record(context.state.disk(), true);
}

bool conclude_election(Context& context) {
  const State& state = context.state;
  if (awaits_cluster(state) && !std::holds_alternative<Follower>(state.role)) {
    context.mark(Mark::founding_given_up);
    become_follower(context, state.term, std::nullopt);
  }
  if (const auto* asking = std::get_if<PreCandidate>(&context.state.role)) {
    if (has_won(context, asking->tally, pre_vote_floor(state))) campaign(context, false);
    return false;  // its own vote is not durable yet
  }
  const auto* candidate = std::get_if<Candidate>(&context.state.role);
  if (candidate == nullptr || !has_won(context, candidate->tally, vote_floor(state))) return false;
  become_leader(context);
  return true;
}

}  // namespace libraft::core
