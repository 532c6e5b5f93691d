// RestoreTurn: holds the restore of a snapshot back until the host has a place for it.
#pragma once

#include "node/budget_link.hpp"

namespace libraft::node {

/// Protocol lane only. A restore waits for nothing else while it has its place, so the places cause no deadlock.
class RestoreTurn {
 public:
  /// Without a link, each restore may begin at once.
  explicit RestoreTurn(BudgetLink* link) : link_(link) {}

  [[nodiscard]] bool is_limited() const { return link_ != nullptr; }
  /// Returns true if the restore may begin. Otherwise, call it again when the link reports a change.
  [[nodiscard]] bool begin() {
    if (link_ == nullptr) return true;
    if (!ticket_) ticket_ = link_->queue_for(link_->budget().restores, {});
    is_restoring_ = ticket_->is_granted();
    return is_restoring_;
  }
  /// Lets a restore that waits go first.
  void hurry() {
    if (ticket_) ticket_->set_urgent(true);
  }
  /// Ends the wait or the restore.
  void end() {
    ticket_.reset();
    is_restoring_ = false;
  }

  [[nodiscard]] bool is_waiting() const { return ticket_ && !is_restoring_; }
  [[nodiscard]] bool is_restoring() const { return is_restoring_; }

 private:
  BudgetLink* const link_;
  BudgetLink::Ticket ticket_;
  bool is_restoring_ = false;
};

}  // namespace libraft::node
