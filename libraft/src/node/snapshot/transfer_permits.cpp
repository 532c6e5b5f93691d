#include "node/snapshot/transfer_permits.hpp"

#include <algorithm>

namespace libraft::node {
namespace {

/// If others wait, a receiver that stores nothing new for this many election timeouts loses its permit. A lost chunk
/// has been repeated by then.
constexpr int kTransferStallTimeouts = 3;
/// A peer under repair repeats its request at least every two election timeouts.
constexpr int kAskerSilenceTimeouts = 4;

void advance_to(TransferPermit& transfer, std::uint64_t offset, TimePoint now) {
  transfer.offset = offset;
  transfer.advanced_at = now;
}

bool blocks_others(const TransferPermit& transfer, TimePoint now, Duration election_timeout) {
  const bool is_stalled = now - transfer.advanced_at >= kTransferStallTimeouts * election_timeout;
  return transfer.permit.is_held() && is_stalled && transfer.permit.is_contended();
}

template <class Transfers>
std::size_t count_held(const Transfers& transfers) {
  const auto is_held = [](const auto& each) { return each.second.permit.is_held(); };
  return static_cast<std::size_t>(std::count_if(transfers.begin(), transfers.end(), is_held));
}

}  // namespace

// Followers.

void FollowerPermits::on_step(std::vector<SendSnapshotChunk>& chunks, bool is_capturing, TimePoint now) {
  if (parts_.status.role != Role::leader && !transfers_.empty()) keep_positions();
  const std::vector<core::SnapshotReceiver> receivers = core::snapshot_receivers(parts_.core);
  if (receivers.empty() && transfers_.empty()) return chunks.clear();
  std::erase_if(transfers_, [&receivers](const auto& each) {
    return std::none_of(receivers.begin(), receivers.end(), [&](const auto& one) { return one.id == each.first; });
  });
  for (const core::SnapshotReceiver& receiver : receivers) {
    const auto found = transfers_.find(receiver.id);
    if (found == transfers_.end() || !found->second.permit.is_held()) continue;
    Transfer& transfer = found->second;
    if (receiver.stored_bytes > transfer.offset) advance_to(transfer, receiver.stored_bytes, now);
    if (receiver.is_throttled || is_capturing) transfer.advanced_at = now;
    release_if_due(receiver.id, transfer, now);
  }
  std::erase_if(chunks, [this](const SendSnapshotChunk& chunk) {
    const auto found = transfers_.find(chunk.to);
    return found == transfers_.end() || !found->second.permit.is_held();
  });
  if (is_closed_) return;
  for (const core::SnapshotReceiver& receiver : receivers) acquire(receiver, now);
}

/// A leader that cannot commit steps down after a while, and may be elected again. If it queued at the end each time,
/// it would never reach the head of a long queue.
void FollowerPermits::keep_positions() {
  positions_.clear();
  for (const auto& [id, transfer] : transfers_) {
    if (transfer.permit.request().is_urgent) positions_[id] = transfer.permit.request().position;
  }
}

void FollowerPermits::release_if_due(NodeId follower, Transfer& transfer, TimePoint now) {
  if (blocks_others(transfer, now, parts_.options.election_timeout)) {
    // The pause grows, so that urgent transfers which never end cannot share all the time among them.
    transfer.urgent_from = now + ++transfer.stalls * kTransferStallTimeouts * parts_.options.election_timeout;
    transfer.permit.release();
  } else if (transfer.permit.is_preempted()) {
    positions_[follower] = transfer.permit.request().position;
    transfer.permit.release();
  }
}

void FollowerPermits::acquire(const core::SnapshotReceiver& receiver, TimePoint now) {
  Transfer& transfer = transfers_.try_emplace(receiver.id, &parts_.link).first->second;
  Permit& permit = transfer.permit;
  transfer.is_awaited = parts_.status.is_replication_stalled || (transfer.is_awaited && permit.is_held());
  // A transfer is urgent if the group cannot commit, and this transfer may change that.
  const bool is_needed = transfer.is_awaited || !core::commits_without_snapshots(parts_.core);
  const bool is_urgent = is_needed && receiver.is_healthy_voter && now >= transfer.urgent_from;
  permit.set_urgent(is_urgent);
  if (permit.is_held()) return;
  const auto kept = positions_.extract(receiver.id);
  const std::uint64_t position = kept ? kept.mapped() : 0;
  if (!permit.acquire({.peer = receiver.id, .is_urgent = is_urgent, .is_preemptible = true, .position = position})) {
    return;
  }
  advance_to(transfer, 0, now);
  parts_.events.post(SnapshotPermitted{receiver.id});
}

void FollowerPermits::excuse(std::vector<PeerProgress>& followers) const {
  for (PeerProgress& follower : followers) {
    if (follower.impairment != Impairment::stalled_replication) continue;
    const auto found = transfers_.find(follower.id);
    if (found != transfers_.end() && !found->second.permit.is_held()) follower.impairment = Impairment::none;
  }
}

std::size_t FollowerPermits::sending() const {
  return count_held(transfers_);
}

void FollowerPermits::close() {
  is_closed_ = true;
  transfers_.clear();
}

// Peers under repair.

RepairPermits::Verdict RepairPermits::admit(const Asked& asked) {
  if (link_ == nullptr) return Verdict::serve;
  const TimePoint now = link_->now();
  Transfer& transfer = transfers_.try_emplace(asked.route.from, link_).first->second;
  transfer.last = asked;
  transfer.forget_at = now + kAskerSilenceTimeouts * options_.election_timeout;
  if (asked.wanted.offset > transfer.offset) advance_to(transfer, asked.wanted.offset, now);
  if (blocks_others(transfer, now, options_.election_timeout)) transfer.permit.release();
  if (transfer.permit.is_held()) return Verdict::serve;
  // No transfer preempts this one, because a peer that gives up loses the parts that it has.
  const bool is_permitted = transfer.permit.acquire({.peer = asked.route.from});
  if (!is_permitted) return transfer.has_sent ? Verdict::decline : Verdict::announce_wait;
  transfer.has_sent = true;
  advance_to(transfer, asked.wanted.offset, now);
  return Verdict::serve;
}

std::optional<RepairPermits::Asked> RepairPermits::granted() const {
  for (const auto& [peer, transfer] : transfers_) {
    if (transfer.permit.is_waiting() && transfer.permit.is_granted()) return transfer.last;
  }
  return std::nullopt;
}

void RepairPermits::end(NodeId peer) {
  if (const auto found = transfers_.find(peer); found != transfers_.end()) found->second.permit.release();
}

void RepairPermits::on_time(TimePoint now) {
  std::erase_if(transfers_, [now](const auto& each) { return now >= each.second.forget_at; });
}

TimePoint RepairPermits::next_deadline() const {
  TimePoint deadline = kNever;
  for (const auto& [peer, transfer] : transfers_) deadline = std::min(deadline, transfer.forget_at);
  return deadline;
}

std::size_t RepairPermits::sending() const {
  return count_held(transfers_);
}

}  // namespace libraft::node
