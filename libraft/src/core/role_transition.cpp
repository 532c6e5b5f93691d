#include "core/role_transition.hpp"

#include "base/assert.hpp"
#include "core/cluster_version.hpp"
#include "core/timers.hpp"

#include <utility>

namespace libraft::core {

namespace {

/// `is_replaced`: there is a higher term. Without one, a transfer has not succeeded.
void end_leadership(Context& context, bool is_replaced) {
  Leader* leader = context.leader();
  if (leader == nullptr) return;
  if (!leader->reads.empty()) context.mark(Mark::read_lost_with_leadership);
  for (const WaitingRead& read : leader->reads) {
    if (!read.forward) {
      context.effects.reads.push_back({read.id, make_error_code(errc::not_leader), {}});
    } else if (!is_replaced) {  // otherwise, the follower ends its reads when it learns of the new term
      const Term term = context.state.term;
      reply(context, *read.forward, ReadIndexReply{term, read.number, false, {}}, Rests::on_term_write);
    }
  }
  for (const ChangeRequested& change : leader->changes) {
    context.effects.changes.push_back({change.id, make_error_code(errc::not_leader)});
  }
  if (leader->transfer) {
    const bool is_handed_over = leader->transfer->asked_at && is_replaced;
    context.mark(is_handed_over ? Mark::transfer_done : Mark::transfer_overtaken);
    end_transfer(context, is_handed_over ? std::error_code{} : make_error_code(errc::transfer_failed));
  }
}

/// A new leader may not know what the old one confirmed, so the user has to ask again.
void end_following(Context& context) {
  const auto* follower = std::get_if<Follower>(&context.state.role);
  if (follower == nullptr) return;
  for (const auto* reads : {&follower->reads.asked, &follower->reads.waiting}) {
    for (const RequestId id : *reads) context.effects.reads.push_back({id, make_error_code(errc::not_leader), {}});
  }
}

/// Notes the disks that voted for this leader, and that of the leader itself.
void record_disks(Configuration& configuration, const VoteTally& tally, const Disk& self) {
  for (Peer& peer : configuration.voters) {
    if (peer.incarnation == Incarnation{}) peer.incarnation = tally.disk_of(peer);
  }
  if (configuration.founder == Incarnation{}) configuration.founder = self.incarnation;
}

}  // namespace

void end_transfer(Context& context, std::error_code result) {
  Leader& leader = *context.leader();
  if (leader.transfer->id != RequestId{}) context.effects.transfers.push_back({leader.transfer->id, result});
  leader.transfer.reset();
}

void become_follower(Context& context, Term term, std::optional<NodeId> leader) {
  State& state = context.state;
  RAFT_ASSERT(term >= state.term, "a term never falls");
  auto* follower = std::get_if<Follower>(&state.role);
  const bool is_known = follower != nullptr && leader && follower->leader == leader && term == state.term;
  ForwardedReads reads = is_known ? std::exchange(follower->reads, {}) : ForwardedReads{};
  const std::optional<std::uint64_t> round = is_known ? follower->acknowledged_round : std::nullopt;
  end_following(context);
  end_leadership(context, term > state.term);
  const bool was_leader = context.leader() != nullptr;
  if (was_leader && term > state.term) context.mark(Mark::leader_deposed);
  if (term > state.term) {
    state.term = term;
    state.vote.reset();
    state.vote_incarnation.reset();
    state.timers.has_heard_leader = false;
    write_hard_state(context);
  }
  state.role = Follower{.leader = leader, .reads = std::move(reads), .acknowledged_round = round};
  state.timers.heartbeat = state.timers.quorum = state.timers.news = kNever;
  const bool is_alive = leader && !is_last_word(context);
  if (is_alive) leader_heard(context);
  if (leader) state.is_removed = false;
  // A higher term alone does not postpone the election. Otherwise, a node with an old log could keep all others from
  // campaigning. A leader that steps down has no timeout yet and needs one.
  if (is_alive || was_leader || state.timers.election == kNever) arm_election(context);
}

void become_pre_candidate(Context& context) {
  State& state = context.state;
  RAFT_ASSERT(context.leader() == nullptr, "a leader does not campaign");
  end_following(context);
  PreCandidate candidate;
  candidate.tally.record(state.disk(), true);  // a pre-vote needs no write
  state.role = std::move(candidate);
  arm_election(context);
}

void become_candidate(Context& context) {
  State& state = context.state;
  RAFT_ASSERT(context.leader() == nullptr, "a leader does not campaign");
  end_following(context);
  state.vote_incarnation.reset();
  ++state.term.value;
  state.vote = state.self;
  state.timers.has_heard_leader = false;
  write_hard_state(context);
  state.role = Candidate{{}, state.term_write};
  arm_election(context);
}

void become_leader(Context& context) {
  State& state = context.state;
  RAFT_ASSERT(std::holds_alternative<Candidate>(state.role), "only a candidate becomes leader");
  RAFT_ASSERT(state.vote == state.self, "a leader has its own vote");
  const LogIndex first = next(state.log.last().index);
  Configuration recorded = state.configuration();
  record_disks(recorded, std::get<Candidate>(state.role).tally, state.disk());
  Leader leader;
  leader.followers.update(state.configuration(), state.self, first, context.now);
  leader.term_start = first;
  leader.commit_watch.moved_at = leader.next_offer = context.now;
  state.role = std::move(leader);
  stop_timers(context);
  // A leader without followers need not wait for anybody.
  recorded = with_versions(state, std::move(recorded), agreed_versions(context));
  // A configuration follows only a committed one.
  const bool is_settled = state.configurations.newest().at.index <= state.applying.commit;
  if (state.log.last() == LogId{} && !reaches_floor(state, state.configuration())) {
    begin_founding(context, std::move(recorded));
  } else if (is_settled && recorded != state.configuration()) {
    append_configuration(context, std::move(recorded));
  } else {
    append_entries(context, Entries({{{first, state.term}, EntryKind::noop, {}}}));
  }
  arm_quorum_check(context);
}

void grant_vote(Context& context, const Disk& candidate) {
  State& state = context.state;
  RAFT_ASSERT(!state.vote || *state.vote == candidate.id, "one vote for each term (§3.4)");
  if (!state.vote) {
    state.vote_incarnation = candidate.incarnation;
    state.vote = candidate.id;
    write_hard_state(context);
  }
  arm_election(context);
}

}  // namespace libraft::core
