// BudgetLink: gets the places of the host for the parts of one node, and wakes the node when a ticket changes.
#pragma once

#include "base/shared_budget.hpp"

#include <libraft/runtime.hpp>

#include <atomic>
#include <functional>
#include <memory>
#include <utility>

namespace libraft::node {

/// Protocol lane only. It outlives all tickets, and the cores of its node, so a late wake-up does no harm.
class BudgetLink final : private Job {
 public:
  /// On the heap, so that a node without one stays small.
  using Ticket = std::unique_ptr<base::Places::Ticket>;

  /// `on_changed` runs on the protocol lane after tickets were granted or displaced.
  BudgetLink(base::SharedBudget& budget, Runtime& runtime, std::function<void()> on_changed)
      : budget_(budget), runtime_(runtime), on_changed_(std::move(on_changed)) {}

  [[nodiscard]] base::SharedBudget& budget() const { return budget_; }
  [[nodiscard]] TimePoint now() const { return runtime_.now(); }

  /// If the ticket is granted at once, no wake-up follows.
  [[nodiscard]] Ticket queue_for(base::Places& places, const base::Places::Wish& wish) {
    return std::make_unique<base::Places::Ticket>(places, wish, [this] {
      if (!is_posted_.exchange(true)) runtime_.post(*this);
    });
  }

 private:
  void run() noexcept override {
    is_posted_ = false;
    on_changed_();
  }

  base::SharedBudget& budget_;
  Runtime& runtime_;
  const std::function<void()> on_changed_;
  std::atomic<bool> is_posted_ = false;  // set by the thread that changes a ticket
};

}  // namespace libraft::node
