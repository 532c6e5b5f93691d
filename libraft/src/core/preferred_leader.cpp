#include "core/preferred_leader.hpp"

#include "core/impairments.hpp"

#include <algorithm>

namespace libraft::core {
namespace {

/// A node that has handed over in order to stop is gone after this many election timeouts.
constexpr int kHandoverTimeoutsMin = 3;
/// The wait doubles with each transfer up to this, because a node that cannot keep leadership costs availability.
constexpr int kHandoverTimeoutsMax = 192;

std::optional<NodeId> leader_of_term(const State& state) {
  if (const auto* follower = std::get_if<Follower>(&state.role)) return follower->leader;
  return std::holds_alternative<Leader>(state.role) ? std::optional(state.self) : std::nullopt;
}

/// Returns the preferred node if this node leads and that one could take over now.
const Progress* fit_successor(const State& state) {
  const auto* const leader = std::get_if<Leader>(&state.role);
  const std::optional<NodeId>& id = state.policy.preferred_leader;
  if (leader == nullptr || !id || state.configuration().goal) return nullptr;
  const Progress* const progress = leader->followers.find(*id);
  const Peer* const voter = find(state.configuration().voters, *id);
  if (progress == nullptr || voter == nullptr || !is_same(*voter, {*id, progress->disk()})) return nullptr;
  if (impairment_of(state, *progress) != Impairment::none) return nullptr;
  const bool keeps_up = progress->state() == ProgressState::replicate && !is_behind(state, *progress);
  return keeps_up && is_active(state, *progress) ? progress : nullptr;
}

}  // namespace

void begin_preference(State& state) {
  // Without a pre-vote, the election would depose a leader that has not been heard yet (§9.6). A node that may have
  // lost entries does not count its own vote.
  if (state.policy.preferred_leader != state.self || !state.options.pre_vote || state.loss() != LogLoss{}) return;
  state.preference.first_term = state.term;
}

void on_voters_answered(Context& context) {
  State& state = context.state;
  if (!state.preference.first_term) return;
  state.preference.first_term.reset();
  state.timers.election = std::min(state.timers.election, context.now);
  context.output.needs_time = true;
}

void watch_preferred_leader(Context& context) {
  const State& state = context.state;
  if (!state.policy.preferred_leader) return;
  Preference& preference = context.state.preference;
  const std::optional<NodeId> leader = leader_of_term(state);
  if (leader || preference.first_term != state.term || state.timers.election == kNever) preference.first_term.reset();
  // A node whose large messages are lost is a fit follower. Without this rule, each other voter would try it in turn.
  const bool follows = leader == state.policy.preferred_leader;
  const bool has_entry = state.log.last().term == state.term;
  if (follows && has_entry) preference.distrusted_until = TimePoint::min();
  if (!follows || has_entry) {
    preference.without_entry_since = kNever;
    return;
  }
  const TimePoint now = context.real_now;
  const Duration timeout = state.options.election_timeout;
  preference.without_entry_since = std::min(preference.without_entry_since, now);
  if (now - preference.without_entry_since < timeout) return;
  preference.distrusted_until = now + kHandoverTimeoutsMax * timeout;
}

void consider_handover(Context& context) {
  const State& state = context.state;
  Preference& preference = context.state.preference;
  TimePoint& handover_at = context.leader()->handover_at;
  const Progress* const successor = fit_successor(state);
  if (successor == nullptr) {
    handover_at = kNever;
    return;
  }
  const TimePoint now = context.real_now;
  const Duration timeout = state.options.election_timeout;
  if (handover_at == kNever) {
    if (now >= preference.forgiven_at) preference.wait_timeouts = kHandoverTimeoutsMin;
    handover_at = std::max(now + preference.wait_timeouts * timeout, preference.distrusted_until);
  }
  // A transfer to a node that has just gone would refuse commands for an election timeout.
  if (now < handover_at || context.now - successor->heard_at() > 2 * state.options.heartbeat_interval) return;
  handover_at = kNever;
  preference.wait_timeouts = std::min(2 * preference.wait_timeouts, kHandoverTimeoutsMax);
  preference.forgiven_at = now + 2 * kHandoverTimeoutsMax * timeout;
  context.output.handover = state.policy.preferred_leader;
}

bool is_handover_near(const Context& context) {
  const State& state = context.state;
  if (fit_successor(state) == nullptr) return false;
  const TimePoint at = std::get<Leader>(state.role).handover_at;
  return at == kNever || at - context.real_now <= kHandoverTimeoutsMin * state.options.election_timeout;
}

}  // namespace libraft::core
