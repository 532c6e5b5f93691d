#include "core/preferred_leader.hpp"

#include "core/attributes.hpp"
#include "core/impairments.hpp"
#include "core/timers.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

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

bool has_ranks(const State& state) {
  return state.policy.preferred_leader || !state.configuration().attributes.empty();
}

std::pair<std::uint32_t, bool> rank_of(const State& state, NodeId id) {
  const std::uint32_t priority = priority_of(state.configuration(), id);
  return {priority, priority != 0 && state.policy.preferred_leader == id};
}

bool is_fit(const State& state, const Peer& voter, const Progress& progress) {
  if (!is_same(voter, {voter.id, progress.disk()}) || impairment_of(state, progress) != Impairment::none) return false;
  const bool keeps_up = progress.state() == ProgressState::replicate && !is_behind(state, progress);
  return keeps_up && is_active(state, progress);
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
  // A transfer would delay the change of members. But a change that cannot end must not block maintenance.
  if (state.configuration().goal && own.first != 0) return std::nullopt;
  const auto order = [&](const Successor& each) {
    // The founder is random, so the groups of a host choose different voters among equal ones.
    RandomState tie{state.configuration().founder.value ^ each.id.value};
    return std::tuple(each.trusted_at <= context.real_now, rank_of(state, each.id), draw(tie));
  };
  std::optional<Successor> best;
  for (const Peer& voter : state.configuration().voters) {
    if (rank_of(state, voter.id) <= own) continue;
    const Progress* const progress = leader->followers.find(voter.id);
    if (progress == nullptr || !is_fit(state, voter, *progress)) continue;
    const Preference& preference = state.preference;
    const Successor next{voter.id, progress,
                         preference.distrusted == voter.id ? preference.distrusted_until : TimePoint::min()};
    if (!best || order(next) > order(*best)) best = next;
  }
  return best;
}

/// A leader may have won only because its log was newer. It need not wait once a voter of a higher priority has its
/// entries, unless that voter has got leadership from it lately, or has just handed over, perhaps in order to stop.
bool may_hurry(const State& state, const Successor& successor) {
  const std::uint32_t own = priority_of(state.configuration(), state.self);
  if (priority_of(state.configuration(), successor.id) == own) return false;
  // Two voters that cannot keep leadership could take turns.
  const int wait_max = (successor.id == state.preference.last_successor ? 1 : 4) * kHandoverTimeoutsMin;
  if (state.preference.wait_timeouts > wait_max) return false;
  return successor.progress->match() >= state.applying.commit &&
         (own == 0 || successor.id != state.preference.last_leader);
}

bool has_highest_rank(const State& state) {
  if (state.configuration().attributes.empty()) return state.policy.preferred_leader == state.self;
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
  context.output.needs_time = true;
}

void watch_preferred_leader(Context& context) {
  const State& state = context.state;
  if (!has_ranks(state) && !state.preference.first_term) return;
  Preference& preference = context.state.preference;
  const std::optional<NodeId> leader = leader_of_term(state);
  if (leader || preference.first_term != state.term || state.timers.election == kNever) preference.first_term.reset();
  if (leader && leader != state.self && !state.configuration().attributes.empty()) preference.last_leader = *leader;
  // A node whose large messages are lost is a fit follower. Without this rule, each other voter would try it in turn.
  const bool follows = leader && leader != state.self && rank_of(state, *leader) > rank_of(state, state.self);
  const bool has_entry = state.log.last().term == state.term;
  if (follows && has_entry && leader == preference.distrusted) preference.distrusted_until = TimePoint::min();
  if (!follows || has_entry) {
    preference.without_entry_since = kNever;
    return;
  }
  const TimePoint now = context.real_now;
  const Duration timeout = state.options.election_timeout;
  preference.without_entry_since = std::min(preference.without_entry_since, now);
  if (now - preference.without_entry_since < timeout) return;
  preference.distrusted = *leader;
  preference.distrusted_until = now + kHandoverTimeoutsMax * timeout;
}

void reset_preference(Context& context) {
  context.state.preference = {};
  if (context.leader() != nullptr) context.leader()->handover_at = kNever;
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
  if (handover_at == kNever) {
    if (now >= preference.forgiven_at) preference.wait_timeouts = kHandoverTimeoutsMin;
    handover_at = now + preference.wait_timeouts * timeout;
  }
  if (now < successor->trusted_at || (now < handover_at && !may_hurry(state, *successor))) return;
  // The call that has changed a priority ends with the commit of its entry.
  if (state.configurations.newest().at.index > state.applying.commit) return;
  // A transfer to a node that has just gone would refuse commands for an election timeout.
  if (context.now - successor->progress->heard_at() > 2 * state.options.heartbeat_interval) return;
  handover_at = kNever;
  preference.wait_timeouts = std::min(2 * preference.wait_timeouts, kHandoverTimeoutsMax);
  preference.forgiven_at = now + 2 * kHandoverTimeoutsMax * timeout;
  context.output.handover = preference.last_successor = successor->id;
  context.output.is_by_priority = rank_of(state, successor->id).first != rank_of(state, state.self).first;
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
