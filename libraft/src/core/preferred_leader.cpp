#include "core/preferred_leader.hpp"

#include "core/attributes.hpp"
#include "core/availability.hpp"
#include "core/timers.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

namespace libraft::core {
namespace {

/// A leader that was asked to take over keeps its role for this many election timeouts. So a transfer by the operator
/// is not undone at once.
constexpr int kHandoverTimeoutsMin = 3;
/// The wait doubles with each transfer up to this, because a node that cannot keep leadership costs availability.
constexpr int kHandoverTimeoutsMax = 192;

std::optional<NodeId> leader_of_term(const State& state) {
  if (const auto* follower = std::get_if<Follower>(&state.role)) return follower->leader;
  return std::holds_alternative<Leader>(state.role) ? std::optional(state.self) : std::nullopt;
}

bool has_ranks(const State& state) {
  return state.preferred_leader || !state.configuration().attributes.empty();
}

std::pair<std::uint32_t, bool> rank_of(const State& state, NodeId id) {
  const std::uint32_t priority = priority_of(state.configuration(), id);
  return {priority, priority != 0 && state.preferred_leader == id};
}

struct Successor {
  NodeId id;
  const Progress* progress = nullptr;
  TimePoint trusted_at;  ///< it gets no leadership earlier
};

/// Returns the voter of the highest rank that could take over now, if this node leads and has a lower rank. A
/// distrusted one is the last choice.
std::optional<Successor> fit_successor(const Context& context) {
  const State& state = context.state;
  const auto* const leader = std::get_if<Leader>(&state.role);
  if (leader == nullptr || !has_ranks(state)) return std::nullopt;
  const auto own = rank_of(state, state.self);
  const auto order = [&](const Successor& each) {
    // The founder is random, so the groups of a host choose different voters among equal ones.
    RandomState tie{state.configuration().founder.value ^ each.id.value};
    return std::tuple(each.trusted_at <= context.real_now, rank_of(state, each.id), draw(tie));
  };
  std::optional<Successor> best;
  for (const Peer& voter : state.configuration().voters) {
    if (rank_of(state, voter.id) <= own) continue;
    const Progress* const progress = leader->followers.find(voter.id);
    if (progress == nullptr || availability_of(state, voter.id, *progress) != Availability::available) continue;
    const Successor next{voter.id, progress, trusted_at(state, voter.id)};
    if (!best || order(next) > order(*best)) best = next;
  }
  return best;
}

bool has_highest_rank(const State& state) {
  if (state.configuration().attributes.empty()) return state.preferred_leader == state.self;
  const std::vector<Peer>& voters = state.configuration().voters;
  return std::all_of(voters.begin(), voters.end(), [&](const Peer& voter) {
    return voter.id == state.self || rank_of(state, voter.id) < rank_of(state, state.self);
  });
}

}  // namespace

void begin_preference(State& state) {
  // Without a pre-vote, the election would depose a leader that has not been heard yet (§9.6). A node that may have
  // lost entries does not count its own vote.
  if (!has_highest_rank(state) || !state.options.pre_vote || state.loss() != LogLoss{}) return;
  state.preference.first_term = state.term;
}

void on_voters_answered(Context& context) {
  State& state = context.state;
  if (!state.preference.first_term) return;
  state.preference.first_term.reset();
  state.timers.election = std::min(state.timers.election, context.now);
  context.effects.needs_time = true;
}

void watch_preferred_leader(Context& context) {
  const State& state = context.state;
  if (!has_ranks(state) && !state.preference.first_term) return;
  Preference& preference = context.state.preference;
  const std::optional<NodeId> leader = leader_of_term(state);
  if (leader || preference.first_term != state.term || state.timers.election == kNever) preference.first_term.reset();
  // A node whose large messages are lost is a fit follower. Without this rule, each other voter would try it in turn.
  const bool follows = leader && leader != state.self && rank_of(state, *leader) > rank_of(state, state.self);
  const bool has_entry = state.log.last().term == state.term;
  if (follows && has_entry) preference.distrusted_until.erase(*leader);
  if (!follows || has_entry) {
    preference.without_entry_since = kNever;
    return;
  }
  const TimePoint now = context.real_now;
  preference.without_entry_since = std::min(preference.without_entry_since, now);
  if (now - preference.without_entry_since >= state.options.election_timeout) distrust(context, *leader);
}

void distrust(Context& context, NodeId leader) {
  auto& distrusted_until = context.state.preference.distrusted_until;
  std::erase_if(distrusted_until, [&](const auto& each) { return each.second <= context.real_now; });
  distrusted_until[leader] = context.real_now + kHandoverTimeoutsMax * context.state.options.election_timeout;
}

void on_preference_changed(Context& context, NodeId leader) {
  if (std::exchange(context.state.preferred_leader, leader) != leader) reset_preference(context);
}

void reset_preference(Context& context) {
  context.state.preference = {};
  if (context.leader() != nullptr) context.leader()->handover_at = kNever;
}

void on_taken_over(Context& context) {
  State& state = context.state;
  if (priority_of(state.configuration(), state.self) != 0) {
    state.preference.taken_over_in = state.term;
  } else {
    state.preference.forgiven_at = TimePoint::min();  // its last transfer has not failed
  }
}

void consider_handover(Context& context) {
  const State& state = context.state;
  Preference& preference = context.state.preference;
  TimePoint& handover_at = context.leader()->handover_at;
  const std::optional<Successor> successor = fit_successor(context);
  if (!successor) {
    handover_at = kNever;
    return;
  }
  const TimePoint now = context.real_now;
  const Duration timeout = state.options.election_timeout;
  if (now >= preference.forgiven_at) preference.wait_timeouts = kHandoverTimeoutsMin;
  if (handover_at == kNever) handover_at = now + preference.wait_timeouts * timeout;
  // This node may have won only because its log was newer.
  const bool is_by_priority = rank_of(state, successor->id).first != rank_of(state, state.self).first;
  const bool hurries = is_by_priority && preference.taken_over_in != state.term &&
                       preference.wait_timeouts <= 2 * kHandoverTimeoutsMin &&
                       successor->progress->match() >= state.applying.commit;
  if (now < successor->trusted_at || (now < handover_at && !hurries)) return;
  // The call that has changed a priority ends with the commit of its entry.
  if (state.configurations.newest().at.index > state.applying.commit) return;
  // A transfer to a node that has just gone would refuse commands for an election timeout.
  if (context.now - successor->progress->heard_at() > 2 * state.options.heartbeat_interval) return;
  handover_at = kNever;
  preference.wait_timeouts = std::min(2 * preference.wait_timeouts, kHandoverTimeoutsMax);
  preference.forgiven_at = now + 2 * kHandoverTimeoutsMax * timeout;
  context.effects.handover = TransferDue{successor->id, is_by_priority};
}

bool is_handover_near(const Context& context) {
  const State& state = context.state;
  const std::optional<Successor> successor = fit_successor(context);
  if (!successor) return false;
  const TimePoint at = std::get<Leader>(state.role).handover_at;
  return at == kNever || std::max(at, successor->trusted_at) - context.real_now <=
                             kHandoverTimeoutsMin * state.options.election_timeout;
}

}  // namespace libraft::core
