#include "node/transfer_turns.hpp"

#include "core/impairments.hpp"
#include "core/state.hpp"

#include <algorithm>

namespace libraft::node {
namespace {

/// If others wait, a follower that stores nothing new for this many election timeouts loses its place. The core has
/// repeated a lost chunk twice by then.
constexpr int kTurnStallTimeouts = 3;

/// Returns null unless the follower answers and needs a snapshot.
const core::SendingSnapshot* wanted_transfer(const core::State& state, NodeId follower) {
  const auto* const leader = std::get_if<core::Leader>(&state.role);
  if (leader == nullptr) return nullptr;
  for (const auto& [id, progress] : leader->followers) {
    if (id == follower && core::is_active(state, progress)) return progress.snapshot();
  }
  return nullptr;
}

}  // namespace

void TransferTurns::on_step(std::vector<SendSnapshotChunk>& chunks, bool is_capturing) {
  for (auto at = turns_.begin(); at != turns_.end();) {
    at = follow(at->first, at->second, is_capturing) ? turns_.erase(at) : std::next(at);
  }
  std::erase_if(chunks, [this](const SendSnapshotChunk& chunk) {
    const auto turn = turns_.find(chunk.to);
    return turn == turns_.end() || !turn->second.is_sending;
  });
  const core::State& state = core::state_of(parts_.core);
  const auto* const leader = std::get_if<core::Leader>(&state.role);
  if (leader == nullptr || is_closed_) return;
  for (const auto& [id, progress] : leader->followers) {
    if (progress.snapshot() != nullptr && core::is_active(state, progress)) wait_or_begin(id, *progress.snapshot());
  }
}

bool TransferTurns::follow(NodeId follower, Turn& turn, bool is_capturing) const {
  const core::State& state = core::state_of(parts_.core);
  const core::SendingSnapshot* const sending = wanted_transfer(state, follower);
  if (sending == nullptr) return true;
  if (!turn.is_sending) return false;
  const TimePoint now = state.timers.now;
  const bool is_throttled = now < sending->next_part_at;
  if (sending->stored > turn.stored || is_throttled || is_capturing) turn.advanced_at = now;
  turn.stored = std::max(turn.stored, sending->stored);
  const bool is_stalled = now - turn.advanced_at >= kTurnStallTimeouts * state.options.election_timeout;
  return is_stalled && parts_.places.is_contended();
}

void TransferTurns::wait_or_begin(NodeId follower, const core::SendingSnapshot& sending) {
  Turn& turn = turns_[follower];
  if (turn.is_sending) return;
  if (!turn.ticket) {
    turn.ticket.emplace(parts_.places, follower, [this] {
      if (!is_posted_.exchange(true)) parts_.runtime.post(*this);
    });
  }
  if (!turn.ticket->is_granted()) {
    // A leader that cannot commit soon steps down. So it sends without a place.
    if (!parts_.status.is_replication_stalled) return;
    turn.ticket.reset();
  }
  const core::State& state = core::state_of(parts_.core);
  turn.is_sending = true;
  turn.advanced_at = state.timers.now;
  // The pauses of the core have grown during the wait, so the transfer begins again. A follower keeps what it has.
  const SnapshotMeta meta = sending.stored == 0 ? state.snapshots.newest.value_or(sending.meta) : sending.meta;
  parts_.core.send_snapshot(parts_.clock.now(), follower, meta);
  parts_.events.deliver(TimeAdvanced{});
}

void TransferTurns::run() noexcept {
  is_posted_ = false;
  parts_.events.deliver(TimeAdvanced{});
}

void TransferTurns::excuse(std::vector<PeerProgress>& followers) const {
  for (PeerProgress& follower : followers) {
    if (follower.impairment != Impairment::stalled_replication) continue;
    const auto turn = turns_.find(follower.id);
    if (turn != turns_.end() && !turn->second.is_sending) follower.impairment = Impairment::none;
  }
}

void TransferTurns::close() {
  is_closed_ = true;
  turns_.clear();
}

}  // namespace libraft::node
