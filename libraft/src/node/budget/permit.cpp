#include "node/budget/permit.hpp"

#include <tuple>

namespace libraft::node {

bool Permit::acquire(const PermitPool::Request& request) {
  if (pool_ == nullptr) return true;
  if (!claim_) {
    claim_ = std::make_unique<PermitPool::Claim>();
    claim_->request = request;
    claim_->on_changed = on_changed_;
    pool_->enter(*claim_);
  }
  is_held_ = claim_->is_granted;
  return is_held_;
}

void Permit::release() {
  if (claim_) pool_->leave(*claim_);
  claim_.reset();
  is_held_ = false;
}

void Permit::set_urgent(bool is_urgent) {
  if (claim_ && claim_->request.is_urgent != is_urgent) pool_->set_urgent(*claim_, is_urgent);
}

PermitPool::Counts PermitPool::counts() const {
  const std::lock_guard lock(mutex_);
  return counts_;
}

void PermitPool::enter(Claim& claim) {
  const std::lock_guard lock(mutex_);
  if (claim.request.position == 0) claim.request.position = ++last_position_;
  claim.is_granted = counts_.granted < limit_;
  if (!claim.is_granted) ++counts_.waits;
  add(claim);
  settle();
}

void PermitPool::leave(Claim& claim) {
  const std::lock_guard lock(mutex_);
  remove(claim);
  const PeerQueue& peer = peers_.at(claim.request.peer);
  if (peer.granted == 0 && peer.waiting.empty()) peers_.erase(claim.request.peer);
  settle();
}

void PermitPool::set_urgent(Claim& claim, bool is_urgent) {
  const std::lock_guard lock(mutex_);
  remove(claim);
  claim.request.is_urgent = is_urgent;
  add(claim);
  settle();
}

/// Grants the free permits. Then preempts one holder for each urgent request that still waits, the youngest first.
void PermitPool::settle() {
  while (counts_.granted < limit_ && counts_.waiting != 0) raise(first_waiting(), &Claim::is_granted);
  while (preempted_ < urgent_waiting_ && !preemptible_.empty()) {
    ++counts_.preemptions;
    raise(*preemptible_.rbegin()->second, &Claim::is_preempted);
  }
}

PermitPool::Claim& PermitPool::first_waiting() const {
  const auto rank = [](const PeerQueue& peer) {
    const auto [is_usual, position] = peer.waiting.begin()->first;
    return std::tuple(is_usual, peer.granted, position);
  };
  const PeerQueue* next = nullptr;
  for (const auto& [id, peer] : peers_) {
    if (!peer.waiting.empty() && (next == nullptr || rank(peer) < rank(*next))) next = &peer;
  }
  return *next->waiting.begin()->second;
}

void PermitPool::raise(Claim& claim, std::atomic<bool> Claim::*flag) {
  remove(claim);
  claim.*flag = true;
  add(claim);
  if (claim.on_changed != nullptr) (*claim.on_changed)();
}

void PermitPool::add(Claim& claim) {
  const Request& request = claim.request;
  PeerQueue& peer = peers_[request.peer];
  if (claim.is_granted) {
    ++peer.granted;
    ++counts_.granted;
    if (claim.is_preempted) ++preempted_;
    if (request.is_preemptible && !request.is_urgent && !claim.is_preempted) preemptible_[request.position] = &claim;
  } else {
    peer.waiting[{!request.is_urgent, request.position}] = &claim;
    ++counts_.waiting;
    if (request.is_urgent) ++urgent_waiting_;
  }
}

void PermitPool::remove(const Claim& claim) {
  const Request& request = claim.request;
  PeerQueue& peer = peers_.at(request.peer);
  if (claim.is_granted) {
    --peer.granted;
    --counts_.granted;
    if (claim.is_preempted) --preempted_;
    preemptible_.erase(request.position);
  } else {
    peer.waiting.erase({!request.is_urgent, request.position});
    --counts_.waiting;
    if (request.is_urgent) --urgent_waiting_;
  }
}

}  // namespace libraft::node
