#include "node/snapshot/transfer_turns.hpp"

#include "core/impairments.hpp"
#include "core/state.hpp"

#include <algorithm>

namespace libraft::node {
namespace {

/// Returns null unless the follower answers and needs a snapshot.
const core::Progress* snapshot_receiver(const core::State& state, NodeId follower) {
  const auto* const leader = std::get_if<core::Leader>(&state.role);
  if (leader == nullptr) return nullptr;
  for (const auto& [id, progress] : leader->followers) {
    if (id == follower && core::is_active(state, progress) && progress.snapshot() != nullptr) return &progress;
  }
  return nullptr;
}

/// Returns true if the voters that answer and need no snapshot are a quorum. The node must lead.
bool commits_without_snapshots(const core::State& state) {
  const auto takes_entries = [&state](const core::Progress& progress) {
    return core::is_active(state, progress) && progress.snapshot() == nullptr ? 1 : 0;
  };
  return std::get<core::Leader>(state.role).followers.quorum(state.configuration(), state.disk(), 1, takes_entries) !=
         0;
}

}  // namespace

void TransferTurns::on_step(std::vector<SendSnapshotChunk>& chunks, bool is_capturing) {
  const core::State& state = core::state_of(parts_.core);
  const auto* const leader = std::get_if<core::Leader>(&state.role);
  if (leader == nullptr && !turns_.empty()) keep_positions();
  for (auto at = turns_.begin(); at != turns_.end();) {
    const core::Progress* const progress = snapshot_receiver(state, at->first);
    if (progress != nullptr) follow(at->first, at->second, *progress, is_capturing);
    at = progress == nullptr ? turns_.erase(at) : std::next(at);
  }
  std::erase_if(chunks, [this](const SendSnapshotChunk& chunk) {
    const auto turn = turns_.find(chunk.to);
    return turn == turns_.end() || !turn->second.is_sending;
  });
  if (leader == nullptr || is_closed_) return;
  for (const auto& [id, progress] : leader->followers) {
    if (progress.snapshot() != nullptr && core::is_active(state, progress)) wait_or_begin(id, progress);
  }
}

/// A leader that cannot commit steps down after a while, and may be elected again. If it queued at the end each time,
/// it would never reach the head of a long queue.
void TransferTurns::keep_positions() {
  positions_.clear();
  for (const auto& [id, turn] : turns_) {
    if (turn.ticket->wish().is_urgent) positions_[id] = turn.ticket->wish().number;
  }
}

void TransferTurns::follow(NodeId follower, Turn& turn, const core::Progress& progress, bool is_capturing) {
  if (!turn.is_sending) return;
  const core::State& state = core::state_of(parts_.core);
  const core::SendingSnapshot& sending = *progress.snapshot();
  const TimePoint now = state.timers.now;
  const bool is_throttled = now < sending.next_part_at;
  if (sending.stored > turn.stored || is_throttled || is_capturing) turn.advanced_at = now;
  turn.stored = std::max(turn.stored, sending.stored);
  const Duration stall_max = kTurnStallTimeouts * state.options.election_timeout;
  if (now - turn.advanced_at >= stall_max && parts_.link.budget().transfers.is_contended()) {
    // The pause grows, so that urgent transfers which never end cannot share all the time among them.
    turn.urgent_from = now + ++turn.stalls * stall_max;
  } else if (turn.ticket->is_displaced()) {
    positions_[follower] = turn.ticket->wish().number;
  } else {
    return;
  }
  turn.ticket.reset();
  turn.is_sending = false;
}

void TransferTurns::wait_or_begin(NodeId follower, const core::Progress& progress) {
  Turn& turn = turns_[follower];
  turn.is_awaited = parts_.status.is_replication_stalled || (turn.is_awaited && turn.is_sending);
  const bool goes_first = is_urgent(follower, turn, progress);
  if (!turn.ticket) {
    const auto kept = positions_.extract(follower);
    turn.ticket = parts_.link.queue_for(
        parts_.link.budget().transfers,
        {.peer = follower, .is_urgent = goes_first, .gives_way = true, .number = kept ? kept.mapped() : 0});
  }
  turn.ticket->set_urgent(goes_first);
  if (turn.is_sending || !turn.ticket->is_granted()) return;
  const core::State& state = core::state_of(parts_.core);
  const core::SendingSnapshot& sending = *progress.snapshot();
  turn.is_sending = true;
  turn.stored = 0;
  turn.advanced_at = state.timers.now;
  // The pauses of the core have grown during the wait, so the transfer begins again. A follower keeps what it has.
  const SnapshotMeta meta = sending.stored == 0 ? state.snapshots.newest.value_or(sending.meta) : sending.meta;
  parts_.core.send_snapshot(parts_.clock.now(), follower, meta);
  parts_.events.deliver(TimeAdvanced{});
}

/// Returns true if the group cannot commit, and this transfer may change that.
bool TransferTurns::is_urgent(NodeId follower, const Turn& turn, const core::Progress& progress) const {
  const core::State& state = core::state_of(parts_.core);
  const Configuration& members = state.configuration();
  const bool votes =
      core::find(members.voters, follower) != nullptr || core::find(members.outgoing_voters, follower) != nullptr;
  if (!votes || progress.impairment() != Impairment::none || state.timers.now < turn.urgent_from) return false;
  return turn.is_awaited || !commits_without_snapshots(state);
}

void TransferTurns::excuse(std::vector<PeerProgress>& followers) const {
  for (PeerProgress& follower : followers) {
    if (follower.impairment != Impairment::stalled_replication) continue;
    const auto turn = turns_.find(follower.id);
    if (turn != turns_.end() && !turn->second.is_sending) follower.impairment = Impairment::none;
  }
}

std::size_t TransferTurns::sending() const {
  const auto is_sending = [](const auto& each) { return each.second.is_sending; };
  return static_cast<std::size_t>(std::count_if(turns_.begin(), turns_.end(), is_sending));
}

void TransferTurns::close() {
  is_closed_ = true;
  turns_.clear();
}

}  // namespace libraft::node
