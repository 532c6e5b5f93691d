#include "core/timers.hpp"

#include "core/attributes.hpp"
#include "core/grace_period.hpp"
#include "core/impairments.hpp"

#include <algorithm>
#include <chrono>

namespace libraft::core {

/// splitmix64, which gives the same numbers on all platforms.
std::uint64_t draw(RandomState& random) {
  random.state += 0x9e3779b97f4a7c15u;
  std::uint64_t z = random.state;
  z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
  z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
  return z ^ (z >> 31);
}

namespace {

/// If the leader ends unnoticed, the voters time out in the order of their priorities. Each has a part of the usual
/// range, so none waits longer than without priorities. Later attempts use the whole range (§3.4).
Duration in_share_of_range(const Context& context, Duration drawn) {
  const State& state = context.state;
  const auto* const follower = std::get_if<Follower>(&state.role);
  if (follower == nullptr || !follower->leader) return drawn;
  const Configuration& configuration = state.configuration();
  const std::uint32_t own = priority_of(configuration, state.self);
  int higher = 0;
  int equal = 1;
  int all = 1;
  for (const Peer& voter : configuration.voters) {
    if (voter.id == state.self || voter.id == follower->leader) continue;
    const std::uint32_t priority = priority_of(configuration, voter.id);
    higher += priority > own ? 1 : 0;
    equal += priority == own ? 1 : 0;
    ++all;
  }
  // Otherwise, two voters of a high priority whose entries do not arrive would replace each other forever.
  if (context.real_now < trusted_at(state, state.self)) {
    higher = all - 1;
    equal = 1;
  }
  return (higher * state.options.election_timeout + equal * drawn) / all;
}

/// After the loss of a leader, the voters campaign one after the other. In a local network, an election fits into such
/// a turn. On longer links, the turns overlap, and yield_turn() keeps their order.
Duration turn(const CoreOptions& options) {
  return options.heartbeat_interval / 5;
}

}  // namespace

void arm_election(Context& context) {
  State& state = context.state;
  if (state.is_removed) return;  // until a leader proves the opposite
  const Duration least = state.options.election_timeout;
  Duration extra(static_cast<Duration::rep>(draw(state.random) % static_cast<std::uint64_t>(least.count())));
  if (!state.configuration().attributes.empty()) extra = in_share_of_range(context, extra);
  state.timers.election = context.now + least + extra;
}

void note_leader_lost(Context& context) {
  Timers& timers = context.state.timers;
  timers.leader_lost = context.now;
  timers.lost_term = context.state.term;
  timers.last_words_until = context.now + context.state.options.election_timeout / 4;
  timers.has_heard_leader = false;
}

void note_round_trip(Context& context) {
  Timers& timers = context.state.timers;
  timers.last_words_until =
      std::min(timers.last_words_until, std::max(context.now, timers.leader_lost + turn(context.state.options)));
}

bool is_failover(const Context& context) {
  const State& state = context.state;
  return state.timers.lost_term == state.term &&
         context.now - state.timers.leader_lost < state.options.election_timeout / 2;
}

void hurry_election(Context& context) {
  Timers& timers = context.state.timers;
  if (timers.hurried_rounds == 0) return;
  --timers.hurried_rounds;
  const Duration one = turn(context.state.options);
  const Configuration& configuration = context.state.configuration();
  std::vector<NodeId> ids = members(configuration);
  auto turns = static_cast<std::ptrdiff_t>(ids.size());
  if (const auto* follower = std::get_if<Follower>(&context.state.role)) {  // the first round
    if (follower->leader) std::erase(ids, *follower->leader);
    std::erase_if(ids,
                  [&](NodeId id) { return id != context.state.self && find(configuration.learners, id) != nullptr; });
    std::sort(ids.begin(), ids.end(), [&](NodeId a, NodeId b) { return campaigns_before(configuration, a, b); });
    turns = std::find(ids.begin(), ids.end(), context.state.self) - ids.begin();
  }
  timers.election = std::min(timers.election, context.now + one / 4 + one * turns);
}

Duration heartbeat_interval(Context& context) {
  constexpr Duration kAnnouncedMin = std::chrono::milliseconds(1);  // the network can deliver anything
  Duration interval = context.state.options.heartbeat_interval;
  for (const auto& [id, progress] : context.leader()->followers) {
    const Duration wanted = progress.timers().heartbeat_interval;
    if (wanted == Duration::zero() || !is_active(context.state, progress)) continue;
    interval = std::min(interval, std::max(wanted, kAnnouncedMin));
  }
  return interval;
}

void arm_heartbeat(Context& context) {
  context.state.timers.heartbeat = context.now + heartbeat_interval(context);
}

void arm_quorum_check(Context& context) {
  Timers& timers = context.state.timers;
  timers.quorum = kNever;
  if (!context.state.options.check_quorum) return;
  const TimePoint heard =
      context.leader()->followers.quorum(context.state.configuration(), context.state.disk(), TimePoint::max(),
                                         [](const Progress& progress) { return progress.heard_at(); });
  if (heard == TimePoint::max()) return;
  timers.quorum = std::max(heard, timers.timeout_lowered) + context.state.options.election_timeout;
}

void stop_timers(Context& context) {
  Timers& timers = context.state.timers;
  timers.election = timers.heartbeat = timers.quorum = timers.news = kNever;
}

void leader_heard(Context& context) {
  context.state.timers.leader_heard = context.now;
  context.state.timers.has_heard_leader = true;
  context.state.timers.hurried_rounds = 0;
}

bool is_last_word(const Context& context) {
  const State& state = context.state;
  return state.timers.lost_term == state.term && context.now < state.timers.last_words_until;
}

bool is_leader_recent(const Context& context) {
  const Timers& timers = context.state.timers;
  return timers.has_heard_leader && context.now - timers.leader_heard < context.state.options.election_timeout;
}

TimePoint trusted_at(const State& state, NodeId id) {
  const auto found = state.preference.distrusted_until.find(id);
  return found == state.preference.distrusted_until.end() ? TimePoint::min() : found->second;
}

TimePoint next_deadline(const State& state) {
  const TimePoint election = std::min(state.gate.is_closed() ? kNever : state.timers.election, state.gate.until);
  TimePoint deadline = std::min({election, state.timers.heartbeat, state.timers.quorum, state.timers.news});
  if (is_grace_period_over(state)) deadline = std::min(deadline, state.timers.now);
  const auto* leader = std::get_if<Leader>(&state.role);
  if (leader == nullptr) return deadline;
  if (leader->transfer) deadline = std::min(deadline, leader->transfer->deadline);
  if (leader->founding) deadline = std::min(deadline, leader->founding->wait_until);
  const bool waits_for_round =
      !leader->reads.empty() && leader->reads.front().sequence != 0 && leader->reads.back().sequence == 0;
  if (waits_for_round) deadline = std::min(deadline, leader->next_round_at);
  for (const auto& [id, progress] : leader->followers) {
    deadline = std::min(deadline, progress.next_part_at(state.options));
  }
  return deadline;
}

}  // namespace libraft::core
