#include "core/notices.hpp"

#include "base/api/live_options.hpp"
#include "base/assert.hpp"
#include "base/overloaded.hpp"
#include "core/availability.hpp"
#include "core/campaign_gate.hpp"
#include "core/grace_period.hpp"
#include "core/impairments.hpp"
#include "core/preferred_leader.hpp"
#include "core/quiescence.hpp"
#include "core/timers.hpp"

#include <algorithm>
#include <chrono>

namespace libraft::core {
namespace {

Progress* find_follower(Context& context, NodeId id) {
  return context.leader() == nullptr ? nullptr : context.leader()->followers.find(id);
}

void on_snapshot_offered(Context& context, const SnapshotOffered& offer) {
  RAFT_ASSERT(offer.snapshot.last.index <= context.state.applying.commit,
              "a snapshot holds committed entries only (§5.1)");
  Progress* const progress = find_follower(context, offer.follower);
  if (progress == nullptr || progress->snapshot() == nullptr) return;
  progress->become_snapshot(offer.snapshot, context.state.options, context.now);
  context.output.needs_time = true;
}

/// The pauses between the attempts have grown during the wait. A follower keeps what it has stored.
void on_snapshot_permitted(Context& context, NodeId follower) {
  const Progress* const progress = find_follower(context, follower);
  if (progress == nullptr || progress->snapshot() == nullptr) return;
  const SendingSnapshot& sending = *progress->snapshot();
  const std::optional<SnapshotMeta>& newest = context.state.snapshots.newest;
  on_snapshot_offered(context, {follower, sending.stored == 0 && newest ? *newest : sending.meta});
}

/// Lets each wait that is a multiple of the election timeout fall with it.
void shorten_waits(Context& context, Duration timeout_before) {
  State& state = context.state;
  const double ratio = std::chrono::duration<double>(state.options.election_timeout) / timeout_before;
  const auto shorten = [ratio](TimePoint& end, TimePoint now) {
    if (end > now && end != kNever) end = now + std::chrono::duration_cast<Duration>((end - now) * ratio);
  };
  Timers& timers = state.timers;
  shorten(state.gate.until, context.now);
  for (TimePoint* end : {&timers.snapshot_retry, &timers.install_retry}) shorten(*end, context.real_now);
  shorten(state.preference.forgiven_at, context.real_now);
  for (auto& [id, end] : state.preference.distrusted_until) shorten(end, context.real_now);
  if (timers.rest_until - context.now > commit_patience(state.options))
    timers.rest_until = context.now + commit_patience(state.options);
  Leader* const leader = context.leader();
  if (leader == nullptr) return;
  shorten(leader->next_offer, context.now);
  shorten(leader->handover_at, context.real_now);
  // The followers had no reason to answer more often than the old heartbeats asked them to.
  timers.timeout_lowered = context.now;
}

/// Safety never depends on these options (§3.9), so they apply at once.
void on_options_changed(Context& context, const LiveOptions& change) {
  State& state = context.state;
  const base::CoreSettings before = state.options;
  base::each_core_option(change, state.options, base::kAssignIfSet);
  if (state.options == before) return;
  wake_for_notice(context);
  context.output.needs_time = true;
  Timers& timers = state.timers;
  // A leader that has timed out stays so, or this node would refuse the votes that replace it (§4.2.3).
  if (context.now - timers.leader_heard >= before.election_timeout) timers.has_heard_leader = false;
  if (state.options.election_timeout != before.election_timeout && timers.election != kNever) arm_election(context);
  if (state.options.election_timeout < before.election_timeout) shorten_waits(context, before.election_timeout);
  Leader* const leader = context.leader();
  if (leader == nullptr) return;
  arm_quorum_check(context);
  timers.heartbeat = std::min(timers.heartbeat, context.now);
  if (state.options.snapshot_bytes_per_second_max == before.snapshot_bytes_per_second_max) return;
  for (auto& [id, progress] : leader->followers) progress.end_throttling(context.now);
}

}  // namespace

void on_notice(Context& context, const Notice& notice) {
  State& state = context.state;
  std::visit(base::Overloaded{
                 [&](const HealthChanged& change) {
                   state.health = change.health;
                   context.output.needs_time = true;
                 },
                 [&](const PeerRepairing& peer) {
                   on_log_under_repair(state, {peer.node, peer.incarnation}, peer.entry);
                 },
                 [&](const CommitAwaited& wait) {
                   if (Progress* progress = find_follower(context, wait.follower)) progress->read_confirmed(wait.index);
                 },
                 [&](const SnapshotOffered& offer) { on_snapshot_offered(context, offer); },
                 [&](const SnapshotCostChanged& cost) { state.snapshots.cost = cost.bytes; },
                 [&](const SnapshotPermitted& permit) { on_snapshot_permitted(context, permit.follower); },
                 [&](const CampaignPermitted&) { on_campaign_permitted(context); },
                 [&](const VotersAnswered&) { on_voters_answered(context); },
                 [&](const RpcReceived& rpc) { on_rpc_received(context, rpc); },
                 [&](const RoundEnded& round) { on_round_ended(context, round); },
                 [&](const PreferenceChanged& change) {
                   if (state.policy.preferred_leader == change.leader) return;
                   state.policy.preferred_leader = change.leader;
                   reset_preference(context);
                 },
                 [&](const OptionsChanged& options) { on_options_changed(context, options.change); },
                 [&](const LogHeld& hold) { state.snapshots.held_from = hold.from; },
                 [&](const Detour& detour) { on_detour(state, detour); },
                 [&](const LogMeasured& part) { state.log.set_data_bytes(part.after, part.last, part.data_bytes); },
                 [&](const LossAccepted&) { accept_loss(state); },
                 [&](const Closing&) {
                   reset_gate(context);
                   if (context.leader() != nullptr) wake_followers(context);
                 },
             },
             notice);
}

}  // namespace libraft::core
