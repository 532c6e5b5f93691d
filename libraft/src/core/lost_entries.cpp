#include "core/lost_entries.hpp"

#include <algorithm>

namespace libraft::core {

namespace {

/// A committed entry is on a majority, so another voter has it too. Returns nullopt while the log of one is unknown.
std::optional<LogId> newest_of_others(const State& state) {
  const Configuration& configuration = state.configuration();
  if (configuration.voters.empty()) return std::nullopt;
  LogId newest;
  for (const auto* voters : {&configuration.voters, &configuration.outgoing_voters}) {
    for (const Peer& voter : *voters) {
      if (voter.id == state.self) continue;
      std::optional<LogId> known;
      for (const auto& [disk, last] : state.suspicion->shown) {
        if (is_same(voter, disk)) known = std::max(known.value_or(last), last);
      }
      if (!known) return std::nullopt;
      newest = std::max(newest, *known);
    }
  }
  return newest;
}

void compare_with_others(Context& context) {
  const std::optional<LogId> newest = newest_of_others(context.state);
  if (!newest || *newest >= context.state.suspicion->needed) return;
  context.mark(Mark::suspicion_bounded_by_voters);
  context.state.suspicion->needed = *newest;
}

}  // namespace

TimePoint end_of_patience(const CoreOptions& options, TimePoint now) {
  const Duration patience = options.torn_write_patience;
  return patience != Duration::max() && now < kNever - patience ? now + patience : kNever;
}

void begin_loss(Context& context, const LogLoss& loss) {
  State& state = context.state;
  if (loss.last > state.log.last()) state.lost_last = loss.last;
  if (!loss.is_suspected) return;
  Suspicion& suspicion = state.suspicion.emplace();
  suspicion.term = state.term;
  // A log with an entry of a later term has all that was committed up to this one (§3.6.3).
  suspicion.needed = {LogIndex{}, Term{state.term.value + 1}};
  suspicion.until = end_of_patience(state.options, context.now);
  compare_with_others(context);  // a sole voter has nobody to wait for
  settle_loss(context);
}

LogId vote_floor(const State& state) {
  return std::max(pre_vote_floor(state), state.suspicion ? state.suspicion->needed : LogId{});
}

LogId pre_vote_floor(const State& state) {
  return std::max(state.log.last(), state.lost_last);
}

void on_log_shown(Context& context, const Disk& voter, Term term, LogId last) {
  std::optional<Suspicion>& suspicion = context.state.suspicion;
  if (!suspicion || !is_voter(context.state.configuration(), voter)) return;
  const TimePoint away_at = end_of_patience(context.state.options, context.now);
  if (last > context.state.log.last() && away_at != kNever) suspicion->newer[voter] = {last, away_at};
  // Within the term of the suspicion, the voter may have taken more entries since it sent the message.
  if (term <= suspicion->term) return;
  suspicion->shown.emplace(voter, last);
  compare_with_others(context);
}

void on_log_named(Context& context, const AppendEntries& request) {
  std::optional<Suspicion>& suspicion = context.state.suspicion;
  if (!suspicion || request.term != suspicion->term || request.previous == LogId{}) return;
  const LogId end = request.entries.empty() ? request.previous : request.entries.back().id;
  suspicion->named = std::max(suspicion->named, end);
  if (request.commit > end.index) suspicion->named = std::max(suspicion->named, LogId{request.commit, request.term});
  // The first messages may be late ones, and the last acknowledgements from before the start may still be under way.
  if (!suspicion->named_since) suspicion->named_since = context.now;
  if (context.now - *suspicion->named_since < context.state.options.election_timeout) return;
  if (suspicion->named >= suspicion->needed) return;
  context.mark(Mark::suspicion_bounded_by_leader);
  suspicion->needed = suspicion->named;
}

void on_log_under_repair(State& state, TimePoint now, const Disk& voter, LogId entry) {
  if (!state.suspicion || entry <= state.log.last() || !is_voter(state.configuration(), voter)) return;
  state.suspicion->until = std::max(state.suspicion->until, end_of_patience(state.options, now));
}

void lose_patience(Context& context) {
  std::optional<Suspicion>& suspicion = context.state.suspicion;
  if (!suspicion || suspicion->until > context.now) return;
  context.mark(Mark::suspicion_timed_out);
  std::erase_if(suspicion->newer, [&](const auto& each) {
    return each.second.until <= context.now || each.second.last <= context.state.log.last();
  });
  if (suspicion->newer.empty()) return suspicion.reset();
  // One of these logs may have the only copy of a lost entry.
  LogId newest;
  suspicion->until = kNever;
  for (const auto& [voter, log] : suspicion->newer) {
    newest = std::max(newest, log.last);
    suspicion->until = std::min(suspicion->until, log.until);
  }
  suspicion->needed = std::min(suspicion->needed, newest);
}

// A node that the others elect gets here with the first entry of its term. It may forget its loss: their quorum shares
// a voter with each quorum that has committed an entry, in both halves of a joint configuration too.
void settle_loss(Context& context) {
  State& state = context.state;
  if (state.lost_last != LogId{} && state.log.last() >= state.lost_last) {
    context.mark(Mark::loss_made_up);
    state.lost_last = {};
  }
  if (state.suspicion && state.log.last() >= state.suspicion->needed) state.suspicion.reset();
}

}  // namespace libraft::core
