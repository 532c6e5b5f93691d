#include "core/campaign_gate.hpp"

#include "core/attributes.hpp"
#include "core/timers.hpp"

namespace libraft::core {
namespace {

using Phase = CampaignGate::Phase;

/// An election needs two round trips and a write, far less than an election timeout. A group without a quorum tries
/// every 1.5 timeouts on average, so one permit serves twelve such groups without a queue.
constexpr int kCampaignsPerTimeout = 8;

TimePoint end_of_campaign(const Context& context) {
  return context.now + context.state.options.election_timeout / kCampaignsPerTimeout;
}

void request_permit(Context& context) {
  State& state = context.state;
  state.gate.phase = Phase::waiting;
  state.gate.election = state.timers.election;
  // A node that has just lost its leader goes before those that have tried in vain.
  const auto* const follower = std::get_if<Follower>(&state.role);
  const bool is_urgent = follower != nullptr && follower->leader;
  context.effects.permit = is_urgent ? Effects::Permit::request_urgently : Effects::Permit::request;
}

}  // namespace

bool is_campaign_due(Context& context) {
  CampaignGate& gate = context.state.gate;
  const bool has_expired = context.state.timers.election <= context.now;
  if (!context.state.gates_campaigns) return has_expired;
  if (gate.until <= context.now) reset_gate(context);
  if (!has_expired) return false;
  if (gate.phase == Phase::idle) request_permit(context);
  if (gate.phase == Phase::permitted) {
    gate.phase = Phase::campaigning;
    gate.until = end_of_campaign(context);
  }
  return gate.phase == Phase::campaigning;
}

void on_campaign_permitted(Context& context) {
  if (context.state.gate.phase != Phase::waiting) return;
  context.state.gate.phase = Phase::permitted;
  context.effects.needs_time = true;
}

/// Requests and replies use different connections, so the own pre-vote could overtake the grant. Both nodes would then
/// be candidates. Each campaign yields only once, so a node that asks again and again in vain cannot prevent it.
void yield_to_candidate(Context& context) {
  State& state = context.state;
  CampaignGate& gate = state.gate;
  if (!state.gates_campaigns || gate.phase == Phase::campaigning) return;
  if (gate.yielded_election == state.timers.election) return;
  reset_gate(context);
  gate.phase = Phase::yielding;
  gate.election = gate.yielded_election = state.timers.election;
  gate.until = end_of_campaign(context);
}

void settle_gate(Context& context) {
  const State& state = context.state;
  if (state.gate.phase == Phase::idle) return;
  const bool campaigns =
      std::holds_alternative<PreCandidate>(state.role) || std::holds_alternative<Candidate>(state.role);
  // A leader or a vote sets the timer again.
  const bool is_needless = state.timers.election != state.gate.election;
  if (state.gate.phase == Phase::campaigning ? !campaigns : is_needless) reset_gate(context);
}

void reset_gate(Context& context) {
  context.state.gate.phase = Phase::idle;
  context.state.gate.until = kNever;
  context.effects.permit = Effects::Permit::release;
}

/// When a process dies, thousands of quiescent groups wake at once, and their messages take longer than the turns of
/// hurry_election(). Two voters would then grant each other's pre-vote (§9.6), split the vote, and wait for a timeout.
/// A wait for a permit upsets those turns too. So the earlier turn wins, unless the other log may be newer (§3.6.1).
bool is_rival_pre_vote(const Context& context, const Message& message) {
  const State& state = context.state;
  const auto* const request = std::get_if<PreVote>(&message.body);
  if (request == nullptr || !std::holds_alternative<PreCandidate>(state.role)) return false;
  const bool is_hurried = state.may_quiesce() && is_failover(context);
  if (!is_hurried && state.gate.phase != Phase::campaigning) return false;
  if (request->last > state.log.last() || state.loss() != LogLoss{}) return false;
  return campaigns_before(state.configuration(), state.self, message.route.from) &&
         request->term.value == state.term.value + 1;
}

}  // namespace libraft::core
