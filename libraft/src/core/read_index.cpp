#include "core/read_index.hpp"

#include "core/timers.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace libraft::core {

namespace {

/// Reads that arrive while a round is in flight share the next one. It begins when the earlier ones have ended, or
/// after this pause. So a near quorum gets one round at a time, and a read waits little for a distant one.
constexpr Duration kRoundPauseMin = std::chrono::milliseconds(1);
/// The pause grows with the age of the oldest round, so that about this many are in flight.
constexpr int kRoundsInFlight = 16;

void refuse(Context& context, RequestId id, errc error) {
  context.effects.reads.push_back({id, make_error_code(error), {}});
}

void confirm(Context& context, const WaitingRead& read) {
  if (!read.forward) return context.effects.reads.push_back({read.id, {}, read.index});
  reply(context, *read.forward, ReadIndexReply{context.state.term, read.number, true, read.index},
        Rests::on_term_write);
  Progress* follower = context.leader()->followers.find(read.forward->from);
  if (follower != nullptr) follower->read_confirmed(read.index);
}

/// The request of a follower proves that it still followed this leader when the read began. Returns true if that is
/// enough for a quorum, as in a cluster of three. Then the leader needs no round.
bool is_proven_by(const Context& context, const Disk& follower) {
  const State& state = context.state;
  return quorum_value<int>(state.configuration(), 0, [&](const Peer& voter) {
           return is_same(voter, state.disk()) || is_same(voter, follower) ? 1 : 0;
         }) == 1;
}

bool has_room(const Context& context, std::size_t waiting) {
  return waiting < context.state.options.reads_waiting_max;
}

}  // namespace

void on_read_index_requested(Context& context, const ReadIndexRequested& request) {
  if (Leader* leader = context.leader()) {
    if (!has_room(context, leader->reads.size())) return refuse(context, request.id, errc::overloaded);
    if (context.state.applying.commit < leader->term_start) context.mark(Mark::read_waits_for_noop);
    if (!leader->reads.empty() && leader->reads.front().sequence != 0) context.mark(Mark::read_waits_for_round);
    leader->reads.push_back({request.id, {}, 0, 0, {}});
    return;
  }
  auto* follower = std::get_if<Follower>(&context.state.role);
  if (follower == nullptr || !follower->leader) return refuse(context, request.id, errc::not_leader);
  ForwardedReads& reads = follower->reads;
  if (!has_room(context, reads.waiting.size() + reads.asked.size())) {
    return refuse(context, request.id, errc::overloaded);
  }
  reads.waiting.push_back(request.id);
}

// On a leader.

void on_read_index(Context& context, const Routing& route, const ReadIndex& request) {
  Leader* leader = context.leader();
  if (leader == nullptr || !has_room(context, leader->reads.size())) {
    return reply(context, route, ReadIndexReply{context.state.term, request.number, false, {}}, Rests::on_term_write);
  }
  const LogIndex commit = context.state.applying.commit;
  if (commit >= leader->term_start && is_proven_by(context, {route.from, route.from_incarnation})) {
    context.mark(Mark::read_proven_by_request);
    return confirm(context, {{}, route, request.number, 0, commit});
  }
  leader->reads.push_back({{}, route, request.number, 0, {}});
}

bool advance_reads(Context& context) {
  State& state = context.state;
  Leader& leader = *context.leader();
  // A new leader knows which entries are committed only after it has committed one of its own term (§6.4).
  if (leader.reads.empty() || state.applying.commit < leader.term_start) return false;

  const auto confirm_reads = [&] {
    // The followers reply with the newest round that they have seen in this term.
    const std::uint64_t confirmed =
        leader.followers.quorum(state.configuration(), state.disk(), leader.read_sequence,
                                [](const Progress& progress) { return progress.read_sequence(); });
    while (!leader.reads.empty() && leader.reads.front().sequence != 0 && leader.reads.front().sequence <= confirmed) {
      confirm(context, leader.reads.front());
      leader.reads.pop_front();
    }
  };

  confirm_reads();
  if (leader.reads.empty() || leader.reads.back().sequence != 0) return false;
  if (leader.reads.front().sequence != 0) {
    if (context.now < leader.next_round_at) return false;
    context.mark(Mark::read_rounds_overlap);
  }
  ++leader.read_sequence;
  for (auto read = leader.reads.rbegin(); read != leader.reads.rend() && read->sequence == 0; ++read) {
    read->sequence = leader.read_sequence;
    read->index = state.applying.commit;
    read->round_at = context.now;
  }
  const Duration age = context.now - leader.reads.front().round_at;
  leader.next_round_at = context.now + std::max(kRoundPauseMin, age / kRoundsInFlight);
  confirm_reads();  // a single voter needs no reply
  return !leader.reads.empty();
}

// On a follower.

void forward_reads(Context& context) {
  auto* follower = std::get_if<Follower>(&context.state.role);
  if (follower == nullptr || !follower->leader) return;
  ForwardedReads& reads = follower->reads;
  const bool is_late = !reads.asked.empty() && context.now - reads.asked_at >= context.state.options.heartbeat_interval;
  const bool is_next = reads.asked.empty() && !reads.waiting.empty();
  if (!is_late && !is_next) return;
  if (is_next) {
    reads.asked = std::exchange(reads.waiting, {});
    // Random, because a late reply from before a restart must not confirm a new read.
    reads.number = draw(context.state.random);
  }
  context.mark(is_next ? Mark::read_forwarded : Mark::read_forwarded_again);
  reads.asked_at = context.now;
  send(context, *follower->leader, ReadIndex{context.state.term, reads.number}, Rests::on_term_write);
}

void on_read_index_reply(Context& context, const ReadIndexReply& answer) {
  auto* follower = std::get_if<Follower>(&context.state.role);
  if (follower == nullptr || follower->reads.asked.empty() || follower->reads.number != answer.number) return;
  for (const RequestId id : std::exchange(follower->reads.asked, {})) {
    const auto error = answer.confirmed ? std::error_code{} : make_error_code(errc::not_leader);
    context.effects.reads.push_back({id, error, answer.index});
  }
}

}  // namespace libraft::core
