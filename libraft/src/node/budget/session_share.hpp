// SessionShare: charges the sessions and the stored replies of one group to the budget of its host.
#pragma once

#include "node/budget/shared_budget.hpp"

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <utility>

namespace libraft::node {

/// A group uses its own bytes first, and then borrows. All replicas must keep the same sessions, so a lack of memory
/// never ends one, but leaves less for the replies.
///
/// Invariant: the pool has lent this group `loan_`. Apply lane only.
class SessionShare {
 public:
  explicit SessionShare(std::size_t own_bytes) : own_bytes_(own_bytes) {}
  ~SessionShare() { charge(0); }
  SessionShare(const SessionShare&) = delete;
  SessionShare& operator=(const SessionShare&) = delete;

  /// Call it first. `budget` outlives this object.
  void borrow_from(SharedBudget& budget) { budget_ = &budget; }

  /// Sets what the sessions and the replies take.
  void charge(std::size_t bytes) {
    const std::size_t loan = budget_ == nullptr ? 0 : bytes - std::min(bytes, own_bytes_);
    // The sum is unsigned, so a smaller loan wraps around to the right result.
    if (loan != loan_)
      budget_->borrowed_session_bytes.fetch_add(loan - std::exchange(loan_, loan), std::memory_order_relaxed);
  }
  /// Returns how much the replies may take beside sessions of this size.
  [[nodiscard]] std::size_t room_for_replies(std::size_t sessions_bytes) const {
    constexpr std::size_t kBytesOfSingleNode = 32u << 20;
    if (budget_ == nullptr || own_bytes_ >= kBytesOfSingleNode) return own_bytes_;
    const std::size_t taken = budget_->borrowed_session_bytes.load(std::memory_order_relaxed) - loan_ + sessions_bytes;
    const std::size_t left = budget_->session_pool_bytes - std::min(taken, budget_->session_pool_bytes);
    return own_bytes_ + std::min(left, kBytesOfSingleNode - own_bytes_);
  }

 private:
  const std::size_t own_bytes_;
  SharedBudget* budget_ = nullptr;  // null outside a host
  std::size_t loan_ = 0;
};

}  // namespace libraft::node
