#include "core/giving_way.hpp"

#include "core/impairments.hpp"
#include "core/leadership_transfer.hpp"
#include "core/preferred_leader.hpp"
#include "core/role_transition.hpp"

namespace libraft::core {
namespace {

/// A transfer refuses proposals, so a failed one is repeated only after this many election timeouts.
constexpr int kOfferPauseTimeouts = 10;

/// A voter that takes the log or a snapshot towards the oldest uncommitted entry is progress, however slow it is. A
/// minority that takes later entries is none.
void sample_progress(State& state, Leader& leader) {
  const LogIndex commit = state.applying.commit;
  std::uint64_t position = commit.value;
  for (auto& [id, progress] : leader.followers) {
    progress.sample_lag(state.log.last().index, state.timers.now, is_active(state, progress));
    if (is_voter(state.configuration(), {id, progress.disk()})) position += progress.position(next(commit));
  }
  const bool waits_for_others = state.log.durable() > commit;
  if (!waits_for_others || position != leader.commit_watch.position) leader.commit_watch = {position, state.timers.now};
}

}  // namespace

void judge_leadership(Context& context) {
  State& state = context.state;
  Leader& leader = *context.leader();
  sample_progress(state, leader);
  const Duration patience = commit_patience(state.options);
  const bool cannot_commit = context.now - leader.commit_watch.moved_at >= patience;
  if (state.health.is_lasting && !cannot_commit) {
    if (leader.transfer) return;
    // A node whose disk works still votes and stores entries, so its successor can count on it.
    const bool is_of_use =
        state.health.impairment == Impairment::stalled_state_machine || can_others_lead(state, leader);
    if (is_of_use && context.now >= leader.next_offer && offer_leadership(context)) {
      leader.next_offer = context.now + kOfferPauseTimeouts * state.options.election_timeout;
      return context.mark(Mark::impaired_leader_hands_over);
    }
  }
  // Without a successor, the leader stays. Its followers can then still serve linearizable reads.
  if ((!cannot_commit && !is_stuck(state)) || !can_others_lead(state, leader)) return;
  // This node may have the longest log, so it would win the next election. It cannot find out whether its entries
  // come through again, except as a leader. So it campaigns again if no other node has won by then.
  if (cannot_commit) {
    state.timers.rest_until = context.now + patience;
    distrust(context, state.self);
  }
  context.mark(Mark::leader_without_progress);
  become_follower(context, state.term, std::nullopt);
}

}  // namespace libraft::core
