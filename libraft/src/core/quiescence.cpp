#include "core/quiescence.hpp"

#include "base/overloaded.hpp"
#include "core/preferred_leader.hpp"
#include "core/timers.hpp"

#include <bit>
#include <utility>

namespace libraft::core {
namespace {

TimePoint later_by(TimePoint time, Duration wait) {
  return time > kNever - wait ? kNever : time + wait;
}

/// The report that a peer is reachable again may get lost. A reply that is too recent to be a late one says the same.
void take_reply_as_report(Context& context, NodeId from) {
  auto& unreachable = context.state.quiescence.unreachable;
  const auto lost = unreachable.find(from);
  if (lost == unreachable.end()) return;
  if (context.real_now - lost->second > context.state.options.election_timeout) unreachable.erase(lost);
}

void wake_for_message(Context& context, const Message& message) {
  State& state = context.state;
  if (!is_request(message.body)) take_reply_as_report(context, message.route.from);
  const auto* const reply = std::get_if<AppendEntriesReply>(&message.body);
  // A leader waits for these before it is quiescent, and a late one tells it nothing new.
  if (reply != nullptr && reply->accepted && reply->term <= state.term) return;
  wake(context);
  const auto* const append = std::get_if<AppendEntries>(&message.body);
  if (append == nullptr || !append->entries.empty() || append->term != state.term) return;
  if (append->previous == state.log.last()) state.quiescence.heartbeat = {context.now, append->commit};
}

void wake_for_peer(Context& context, const PeerChanged& change) {
  State& state = context.state;
  Quiescence& quiescence = state.quiescence;
  const bool is_lost = change.event == PeerEvent::unreachable;
  if (change.event == PeerEvent::reachable) quiescence.unreachable.erase(change.peer);
  if (is_lost && is_member(state.configuration(), change.peer)) quiescence.unreachable[change.peer] = context.real_now;
  if (const auto* follower = std::get_if<Follower>(&state.role)) {
    if (follower->leader == change.peer) wake(context);
    return;
  }
  if (!quiescence.is_quiescent() || !is_lost || quiescence.unreachable.size() > 1) return wake(context);
  // The groups that this peer led need the processor first. Any request still wakes this one.
  quiescence.wake_at = std::min(quiescence.wake_at, later_by(context.real_now, state.options.election_timeout));
}

/// A probe proves nothing, so it names no founder.
void send_probe(Context& context, NodeId to) {
  send(context, to, ProbeRequest{}, Rests::on_nothing);
  context.effects.messages.back().message.route.founder = {};
}

TimePoint probe_at(const State& state) {
  const auto* const follower = std::get_if<Follower>(&state.role);
  if (!state.may_quiesce() || follower == nullptr || !follower->leader) return kNever;
  return std::max(state.timers.leader_heard, state.quiescence.probed_at) + state.options.heartbeat_interval * 3 / 2;
}

/// A follower that is down does not keep the group awake. It wakes the leader when it returns. One that still applies
/// or is impaired does, or the leader would not learn that this is over.
bool have_followers_answered(const State& state, const Leader& leader, const Quiescence::Heartbeat& heartbeat) {
  return std::all_of(leader.followers.begin(), leader.followers.end(), [&](const auto& each) {
    const Progress& progress = each.second;
    const bool has_answered = progress.heard_at() >= heartbeat.at && progress.match() == heartbeat.commit;
    const Readiness& readiness = progress.readiness();
    const bool lets_rest = progress.timers().may_quiesce && !readiness.is_applying && !readiness.is_loading &&
                           progress.impairment() == Impairment::none;
    return (has_answered && lets_rest) || state.timers.now - progress.heard_at() > state.options.election_timeout;
  });
}

bool has_nothing_to_do(const Context& context) {
  const State& state = context.state;
  const auto& heartbeat = state.quiescence.heartbeat;
  const LogIndex last = state.log.last().index;
  if (!heartbeat || heartbeat->commit != last || state.applying.applied != last) return false;
  if (state.log.durable() != last || state.counters.persisted != state.counters.last_write) return false;
  if (state.loss() != LogLoss{} || state.health.impairment != Impairment::none || state.gate.is_closed()) return false;
  if (state.snapshots.is_wanted || state.snapshots.publishing || state.configuration().goal) return false;
  if (last == LogIndex{}) return false;  // the leader has yet to found the cluster
  if (const auto* follower = std::get_if<Follower>(&state.role)) {
    if (!follower->leader || state.quiescence.unreachable.contains(*follower->leader)) return false;
    return follower->reads.waiting.empty() && follower->reads.asked.empty();
  }
  const auto* const leader = std::get_if<Leader>(&state.role);
  if (leader == nullptr || !leader->reads.empty() || leader->transfer || !leader->changes.empty()) return false;
  return have_followers_answered(state, *leader, *heartbeat) && !is_handover_near(context);
}

}  // namespace

TimePoint real_deadline(const State& state) {
  const Quiescence& quiescence = state.quiescence;
  if (quiescence.is_quiescent()) return quiescence.wake_at;
  return later_by(std::min(next_deadline(state), probe_at(state)), quiescence.lag);
}

void wake_for(Context& context, const Event& event) {
  if (!context.state.may_quiesce()) return;
  std::visit(base::Overloaded{
                 [&](const TimeAdvanced&) {
                   if (context.real_now >= context.state.quiescence.wake_at) wake(context);
                 },
                 [&](const MessageReceived& received) { wake_for_message(context, received.message); },
                 [&](const PeerChanged& change) { wake_for_peer(context, change); },
                 [&](const Propose&) { wake(context); },
                 [&](const ChangeRequested&) { wake(context); },
                 [&](const ReadIndexRequested&) { wake(context); },
                 [&](const TransferRequested&) { wake(context); },
                 [&](const SnapshotRequested&) { wake(context); },
                 [&](const StepDownRequested&) { wake(context); },
                 // The end of the round sees what these results change.
                 [](const Persisted&) {},
                 [](const LogRead&) {},
                 [](const EntriesApplied&) {},
                 [](const SnapshotSaved&) {},
                 [](const SnapshotChunkStored&) {},
                 [](const SnapshotSendFailed&) {},
                 [](const PassiveEvent auto&) {},
             },
             event);
}

/// A time of quiescence counts as at most a quarter of an election timeout. So the next heartbeat is due at once, and
/// the pauses that the core keeps between two attempts end although the node is rarely awake.
void wake(Context& context) {
  Quiescence& quiescence = context.state.quiescence;
  quiescence.heartbeat.reset();
  if (!quiescence.is_quiescent()) return;
  const Duration counted = context.state.options.election_timeout / 4;
  quiescence.lag += std::max(context.real_now - quiescence.since - counted, Duration::zero());
  quiescence.since = quiescence.wake_at = kNever;
  quiescence.has_just_woken = context.leader() != nullptr;
  context.now = std::max(context.now, protocol_time(context.state, context.real_now));
}

void probe_silent_leader(Context& context) {
  State& state = context.state;
  const TimePoint due = probe_at(state);
  if (state.quiescence.is_quiescent() || due == kNever || context.now < due) return;
  state.quiescence.probed_at = context.now;
  state.quiescence.heartbeat.reset();
  send_probe(context, *std::get<Follower>(state.role).leader);
}

void on_heartbeats_sent(Context& context, bool needs_replies) {
  State& state = context.state;
  if (!state.may_quiesce()) return;
  state.quiescence.heartbeat = {needs_replies ? context.now : TimePoint::min(), state.applying.commit};
  state.quiescence.has_just_woken = false;
}

void on_commands_appended(Context& context) {
  if (std::exchange(context.state.quiescence.has_just_woken, false)) arm_heartbeat(context);
}

/// The groups of a host share the clock of the driver. On a common grid, their announcements share packets too.
TimePoint announcement_time(const Context& context, Duration delay) {
  if (!context.state.may_quiesce()) return context.now + delay;
  const std::uint64_t grid = std::bit_floor(static_cast<std::uint64_t>(delay.count() / 4 * 3) | 1);
  const auto latest = static_cast<std::uint64_t>((context.real_now + delay).time_since_epoch().count());
  return context.now + delay - Duration(latest % grid);
}

bool is_last_heartbeat_due(const Context& context) {
  const State& state = context.state;
  const auto* const leader = std::get_if<Leader>(&state.role);
  if (!state.may_quiesce() || leader == nullptr || context.now < state.timers.news) return false;
  const LogIndex last = state.log.last().index;
  const auto is_done = [&](const auto& each) {
    const Progress& progress = each.second;
    return progress.match() == last && context.now - progress.heard_at() < state.options.heartbeat_interval;
  };
  return state.applying.commit == last && std::all_of(leader->followers.begin(), leader->followers.end(), is_done);
}

/// A heartbeat names as committed only what this node has acknowledged. So the leader has the last reply, which has
/// confirmed the same round of reads (§6.4). Each further heartbeat is answered.
bool is_reply_needless(Context& context, const AppendEntries& request) {
  State& state = context.state;
  if (!state.omits_replies || !state.may_quiesce()) return false;
  std::optional<std::uint64_t>& round = std::get<Follower>(state.role).acknowledged_round;
  const bool is_round_confirmed = round == request.read_sequence;
  round = request.entries.empty() ? std::nullopt : std::optional(request.read_sequence);
  const bool has_news = state.health.impairment != Impairment::none || state.health.is_stopping ||
                        state.applying.is_behind(context.now) || is_loading(state);
  if (has_news) round.reset();  // the next reply may have to report its end
  return request.entries.empty() && is_round_confirmed && request.commit == state.log.last().index && !has_news;
}

void wake_followers(Context& context) {
  if (!context.state.may_quiesce()) return;
  wake(context);
  for (const NodeId id : members(context.state.configuration())) {
    if (id != context.state.self) send_probe(context, id);
  }
}

void on_round_ended(Context& context, const RoundEnded& round) {
  Quiescence& quiescence = context.state.quiescence;
  const bool is_idle = !round.is_busy && has_nothing_to_do(context);
  if (is_idle == quiescence.is_quiescent()) return;
  if (!is_idle) return wake(context);
  const Duration interval = context.state.quiescence_interval;
  quiescence.since = context.real_now;
  quiescence.wake_at = later_by(context.real_now, interval);
  if (context.leader() == nullptr) quiescence.wake_at = later_by(quiescence.wake_at, interval);
}

}  // namespace libraft::core
