#include "core/grace_period.hpp"

#include "core/quorum.hpp"

#include <algorithm>

namespace libraft::core {

namespace {

/// Voters without a leader talk at least every two election timeouts. A longer silence counts only as this many.
constexpr int kSilentTimeoutsMax = 4;
/// After a person has accepted the loss, each voter that runs still has the time to show a newer log.
constexpr int kAcceptedTimeouts = 10;

Duration grace_deadline(const State& state) {
  const Duration waited = state.suspicion->waited;
  return waited + std::min(state.suspicion->patience, Duration::max() - waited);
}

/// Returns the latest time since which a quorum has answered, or TimePoint::min().
TimePoint heard_from_quorum(const Context& context, const RequestVote* request) {
  const State& state = context.state;
  Configuration members = state.configuration();
  // A newer log may have ended the joint consensus. Then the outgoing voters need never answer again (§4.3).
  if (request != nullptr && request->last > state.log.last()) members.outgoing_voters.clear();
  return quorum_value(members, TimePoint::min(), [&](const Peer& voter) {
    if (voter.id == state.self) return context.now;
    const auto heard = state.suspicion->heard.find(voter.id);
    return heard == state.suspicion->heard.end() ? TimePoint::min() : heard->second;
  });
}

/// Returns the other voters whose logs may be newer than `floor`.
std::vector<NodeId> voters_beyond(const State& state, LogId floor) {
  const Suspicion& suspicion = *state.suspicion;
  std::vector<NodeId> voters;
  for (const NodeId id : members(state.configuration())) {
    const Peer& peer = *find(state.configuration(), id);
    if (id == state.self || !is_voter(state.configuration(), {id, peer.incarnation})) continue;
    const auto is_present = [&](const auto& each) { return is_same(peer, each.first); };
    const auto is_older = [&](const auto& each) { return is_same(peer, each.first) && each.second <= floor; };
    if (std::none_of(suspicion.present.begin(), suspicion.present.end(), is_present) &&
        std::none_of(suspicion.shown.begin(), suspicion.shown.end(), is_older)) {
      voters.push_back(id);
    }
  }
  return voters;
}

}  // namespace

void accept_loss(State& state) {
  if (!state.suspicion) return;
  Suspicion& suspicion = *state.suspicion;
  suspicion.patience = std::min(suspicion.patience, kAcceptedTimeouts * state.options.election_timeout);
  const Duration deadline = grace_deadline(state);
  suspicion.until = std::min(suspicion.until, deadline);
  for (auto& [node, log] : suspicion.present) log.until = std::min(log.until, deadline);
}

void renew_grace_period(State& state) {
  if (state.suspicion) state.suspicion->until = grace_deadline(state);
}

void on_heard(Context& context, const Message& message) {
  State& state = context.state;
  if (!state.suspicion) return;
  Suspicion& suspicion = *state.suspicion;
  const Disk sender{message.route.from, message.route.from_incarnation};
  const bool is_of_voter = is_voter(state.configuration(), sender);
  if (is_of_voter) suspicion.heard[sender.id] = context.now;
  // This log may lack the newest voters. A candidate has won a pre-vote (§9.6), or at least knows them better. A node
  // that does not campaign hears only from candidates, so it has no other sign of a quorum.
  const bool campaigns = is_voter(state.configuration(), state.disk()) && state.log.last() != LogId{};
  const auto* const request = std::get_if<RequestVote>(&message.body);
  const bool is_of_quorum = request != nullptr && (state.options.pre_vote || !is_of_voter || !campaigns);
  const TimePoint answered = is_of_quorum ? context.now : heard_from_quorum(context, request);
  if (answered <= suspicion.answered) return;
  if (suspicion.answered != TimePoint::min()) {
    suspicion.waited += std::min(answered - suspicion.answered, kSilentTimeoutsMax * state.options.election_timeout);
  }
  suspicion.answered = answered;
}

void on_present(State& state, const Disk& node, LogId last) {
  if (state.suspicion) state.suspicion->present[node] = {last, grace_deadline(state)};
}

void on_refused_by(State& state, const Disk& voter) {
  if (!state.suspicion || !is_voter(state.configuration(), voter)) return;
  // A newer log may have made this voter a learner, which would refuse for ever.
  const Suspicion& suspicion = *state.suspicion;
  const auto explains = [&](const auto& each) {
    return each.second.until > suspicion.waited && (each.first == voter || each.second.last > state.log.last());
  };
  if (std::none_of(suspicion.present.begin(), suspicion.present.end(), explains)) renew_grace_period(state);
}

void on_log_under_repair(State& state, const Disk& voter, LogId entry) {
  if (entry > state.log.last() && is_voter(state.configuration(), voter)) renew_grace_period(state);
}

bool is_grace_period_over(const State& state) {
  return state.suspicion && state.suspicion->until <= state.suspicion->waited;
}

void end_grace_period(Context& context) {
  State& state = context.state;
  if (!is_grace_period_over(state)) return;
  Suspicion& suspicion = *state.suspicion;
  context.mark(Mark::suspicion_timed_out);
  std::erase_if(suspicion.present, [&](const auto& each) { return each.second.until <= suspicion.waited; });
  // One of these logs may have the only copy of a lost entry.
  LogId newest = state.log.last();
  suspicion.until = Duration::max();
  for (const auto& [node, log] : suspicion.present) {
    if (log.last > state.log.last()) suspicion.until = std::min(suspicion.until, log.until);
    newest = std::max(newest, log.last);
  }
  if (newest >= suspicion.needed) return;
  suspicion.needed = newest;
  context.effects.voters_given_up = voters_beyond(state, newest);
}

}  // namespace libraft::core
