// ElectionTurn: holds the election timeout of a node back until its host has a place for the campaign.
//
// The core only sees a late timer, so safety does not depend on this. It still gets all messages, so it votes and
// follows a leader meanwhile. A transfer of leadership begins with a message, and so needs no place.
//
// A node that has granted a pre-vote also waits, while the other one campaigns. Requests and replies use different
// connections, so its own pre-vote could overtake the grant. Both nodes would then be candidates and split the vote.
#pragma once

#include "node/budget_link.hpp"

#include <libraft/core.hpp>
#include <libraft/event.hpp>

#include <algorithm>
#include <variant>

namespace libraft::node {

/// Protocol lane only. Invariant: a ticket exists only while the election timer has expired, or during the first eighth
/// of an election timeout of the campaign that follows.
class ElectionTurn {
 public:
  /// Without a link, each campaign begins at once.
  ElectionTurn(const Core& core, BudgetLink* link) : core_(core), link_(link) {}

  /// Returns true if the core must not get `event` at its time `now`. Deliver a TimeAdvanced when the link reports a
  /// change.
  [[nodiscard]] bool holds_back(const Event& event, TimePoint now) {
    return link_ != nullptr && std::holds_alternative<TimeAdvanced>(event) && must_wait(now);
  }
  void after_step(const Event& event, const Effects& effects) {
    if (link_ == nullptr) return;
    if (ticket_ || is_yielding()) follow();
    if (has_granted_pre_vote(event, effects)) yield();
  }
  void on_time(TimePoint now) {
    if (now >= next_deadline()) end();
  }
  [[nodiscard]] TimePoint next_deadline() const { return std::min(ends_at_, yields_until_); }
  void end();

  /// The deadlines of the core do not count meanwhile.
  [[nodiscard]] bool is_waiting() const { return is_yielding() || (ticket_ && !is_campaigning()); }
  [[nodiscard]] bool is_campaigning() const { return ends_at_ != kNever; }

 private:
  [[nodiscard]] bool must_wait(TimePoint now);
  [[nodiscard]] bool is_yielding() const { return yields_until_ != kNever; }
  [[nodiscard]] static bool has_granted_pre_vote(const Event& event, const Effects& effects);
  void follow();
  void yield();

  const Core& core_;
  BudgetLink* const link_;
  BudgetLink::Ticket ticket_;
  TimePoint timer_;                  // the election timer of the core, while the node waits
  TimePoint ends_at_ = kNever;       // of the turn, on the clock of the runtime
  TimePoint yields_until_ = kNever;  // on the same clock
  TimePoint yielded_timer_;          // the last election timer that a pre-vote has delayed
};

}  // namespace libraft::node
