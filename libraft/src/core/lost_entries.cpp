#include "core/lost_entries.hpp"

#include "core/grace_period.hpp"

#include <algorithm>

namespace libraft::core {

namespace {

/// A committed entry is on a majority, so another voter has it too. Returns nullopt while the log of one is unknown,
/// unless that one is among `ignored`.
std::optional<LogId> newest_of_others(const State& state, const std::set<NodeId>& ignored) {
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
      if (!known && !ignored.contains(voter.id)) return std::nullopt;
      newest = std::max(newest, known.value_or(LogId{}));
    }
  }
  return newest;
}

void compare_with_others(Context& context) {
  const std::optional<LogId> newest = newest_of_others(context.state, {});
  if (!newest || *newest >= context.state.suspicion->needed) return;
  context.mark(Mark::suspicion_bounded_by_voters);
  context.state.suspicion->needed = *newest;
}

/// Waiting brings no lost disk back. But it may have had the only other copy of an entry, so the node gives it up.
void give_up_replaced_disks(Context& context) {
  Suspicion& suspicion = *context.state.suspicion;
  if (suspicion.patience == Duration::max()) return;
  std::set<NodeId> lost = suspicion.replaced;
  std::erase_if(lost, [&](NodeId id) { return suspicion.heard.contains(id); });
  const std::optional<LogId> newest = newest_of_others(context.state, lost);
  if (!newest || *newest >= suspicion.needed) return;
  suspicion.needed = *newest;
  context.effects.voters_given_up.assign(lost.begin(), lost.end());
}

}  // namespace

void begin_loss(Context& context, const LogLoss& loss) {
  State& state = context.state;
  if (loss.last > state.log.last()) state.lost_last = loss.last;
  if (!loss.is_suspected) return;
  Suspicion& suspicion = state.suspicion.emplace();
  suspicion.term = state.term;
  suspicion.patience = state.options.torn_write_patience;
  // A log with an entry of a later term has all that was committed up to this one (§3.6.3).
  suspicion.needed = {LogIndex{}, Term{state.term.value + 1}};
  renew_grace_period(state);
  settle_loss(context);
}

LogId vote_floor(const State& state) {
  return std::max(pre_vote_floor(state), state.suspicion ? state.suspicion->needed : LogId{});
}

LogId pre_vote_floor(const State& state) {
  const bool is_bound = state.tombstone.binds(state.disk(), state.configuration());
  return std::max({state.log.last(), state.lost_last, is_bound ? state.tombstone.last : LogId{}});
}

void on_log_shown(Context& context, const Disk& voter, Term term, LogId last) {
  State& state = context.state;
  base::Boxed<Suspicion>& suspicion = state.suspicion;
  if (!suspicion) return;
  on_present(state, voter, last);
  if (is_voter(state.configuration(), voter)) {
    // Within the term of the suspicion, the voter may have taken more entries since it sent the message.
    if (term <= suspicion->term) return;
    suspicion->shown.emplace(voter, last);
    compare_with_others(context);
  } else if (const Peer* const member = find(state.configuration(), voter.id)) {
    const bool is_listed = is_voter(state.configuration(), {member->id, member->incarnation});
    if (is_listed && last <= state.log.last()) suspicion->replaced.insert(voter.id);
  }
  give_up_replaced_disks(context);
}

void on_log_named(Context& context, const AppendEntries& request) {
  base::Boxed<Suspicion>& suspicion = context.state.suspicion;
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

// A node that the others elect gets here with the first entry of its term. It may forget its loss: their quorum shares
// a voter with each quorum that has committed an entry, in both halves of a joint configuration too.
void settle_loss(Context& context) {
  State& state = context.state;
  if (state.suspicion) compare_with_others(context);  // the voters may have changed; a sole one has nobody to wait for
  if (state.lost_last != LogId{} && state.log.last() >= state.lost_last) {
    context.mark(Mark::loss_made_up);
    state.lost_last = {};
  }
  if (state.suspicion && state.log.last() >= state.suspicion->needed) state.suspicion.reset();
}

// Each leader of that term or a later one has a committed entry (§3.6.3), unless a majority has lost it.
bool contradicts_stored_commit(Context& context, LogId of_leader) {
  const Log& log = context.state.log;
  const LogId stored = context.state.stored_commit;
  if (of_leader.index < log.start().index || !log.matches(stored)) return false;
  const bool differs = of_leader.index <= stored.index ? !log.matches(of_leader) : of_leader.term < stored.term;
  if (differs) context.effects.lost_commit = stored;
  return differs;
}

}  // namespace libraft::core
