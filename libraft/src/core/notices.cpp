#include "core/notices.hpp"

#include "base/assert.hpp"
#include "base/overloaded.hpp"
#include "core/campaign_gate.hpp"
#include "core/patience.hpp"
#include "core/preferred_leader.hpp"
#include "core/quiescence.hpp"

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
                   state.preference = {};
                   if (context.leader() != nullptr) context.leader()->handover_at = kNever;
                 },
                 [&](const Closing&) {
                   reset_gate(context);
                   if (context.leader() != nullptr) wake_followers(context);
                 },
             },
             notice);
}

}  // namespace libraft::core
