// SessionShare: charges the sessions and the stored replies of one group to the budget of its host.
#pragma once

#include "node/budget/shared_budget.hpp"

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <utility>

namespace libraft::node {

/// The sessions and the replies of a group each use their own bytes first, and then borrow. A lost reply costs less
/// than a lost session, so replies borrow only while the pool is more than half full.
///
/// Invariant: the pool has lent this group `loan_`. Apply lane only.
class SessionShare {
 public:
  explicit SessionShare(std::size_t own_bytes) : own_bytes_(own_bytes) {}
  ~SessionShare() { charge(0, 0); }
  SessionShare(const SessionShare&) = delete;
  SessionShare& operator=(const SessionShare&) = delete;

  /// Call it first. `budget` outlives this object.
  void borrow_from(SharedBudget& budget) { budget_ = &budget; }

  /// Sets what the sessions and the replies take.
  void charge(std::size_t sessions_bytes, std::size_t replies_bytes) {
    if (budget_ == nullptr) return;
    const std::size_t loan = excess(sessions_bytes, budget_->own_session_bytes) + excess(replies_bytes, own_bytes_);
    // The sum is unsigned, so a smaller loan wraps around to the right result.
    if (loan != loan_)
      budget_->borrowed_session_bytes.fetch_add(loan - std::exchange(loan_, loan), std::memory_order_relaxed);
  }
  /// Returns how much the sessions may take beside a filter of this size. They leave as much as they borrow, so busy
  /// groups end with equal loans.
  [[nodiscard]] std::size_t room_for_sessions(std::size_t filter_bytes) const {
    if (budget_ == nullptr || budget_->session_pool_bytes == 0) return SIZE_MAX;
    return budget_->own_session_bytes + excess(budget_->session_pool_bytes, loans_of_others() + filter_bytes) / 2;
  }
  /// Returns how much the replies may take beside sessions of this size.
  [[nodiscard]] std::size_t room_for_replies(std::size_t sessions_bytes) const {
    constexpr std::size_t kBytesOfSingleNode = 32u << 20;
    if (budget_ == nullptr || own_bytes_ >= kBytesOfSingleNode) return own_bytes_;
    const std::size_t taken = loans_of_others() + excess(sessions_bytes, budget_->own_session_bytes);
    return std::min(own_bytes_ + excess(budget_->session_pool_bytes / 2, taken), kBytesOfSingleNode);
  }

 private:
  [[nodiscard]] static std::size_t excess(std::size_t bytes, std::size_t over) { return bytes - std::min(bytes, over); }
  [[nodiscard]] std::size_t loans_of_others() const {
    return budget_->borrowed_session_bytes.load(std::memory_order_relaxed) - loan_;
  }

  const std::size_t own_bytes_;     // for the replies
  SharedBudget* budget_ = nullptr;  // null outside a host
  std::size_t loan_ = 0;
};

}  // namespace libraft::node
