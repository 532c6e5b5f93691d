#include "node/election_turn.hpp"

#include "core/state.hpp"

#include <algorithm>

namespace libraft::node {
namespace {

/// An election needs two round trips and a write, far less than an election timeout. A group without a quorum tries
/// every 1.5 timeouts on average, so one place serves twelve such groups without a queue.
constexpr int kCampaignsPerTimeout = 8;

}  // namespace

bool ElectionTurn::must_wait(TimePoint now) {
  const core::State& state = core::state_of(core_);
  if (now < state.timers.election) return false;
  on_time(link_->now());
  if (is_campaigning()) return false;
  if (is_yielding()) return true;
  if (!ticket_) {
    // A node that has just lost its leader goes before those that have tried in vain.
    const auto* const follower = std::get_if<core::Follower>(&state.role);
    ticket_ = link_->queue_for(link_->budget().elections, {.is_urgent = follower != nullptr && follower->leader});
    timer_ = state.timers.election;
  }
  if (!ticket_->is_granted()) return true;
  ends_at_ = link_->now() + state.options.election_timeout / kCampaignsPerTimeout;
  return false;
}

void ElectionTurn::follow() {
  const core::State& state = core::state_of(core_);
  const bool campaigns =
      std::holds_alternative<core::PreCandidate>(state.role) || std::holds_alternative<core::Candidate>(state.role);
  // A leader or a vote sets the timer again.
  const bool is_over = is_campaigning() ? !campaigns : state.timers.election != timer_;
  if (is_over) end();
}

bool ElectionTurn::has_granted_pre_vote(const Event& event, const Effects& effects) {
  const auto* const received = std::get_if<MessageReceived>(&event);
  if (received == nullptr || !std::holds_alternative<PreVote>(received->message.body)) return false;
  return std::any_of(effects.messages.begin(), effects.messages.end(), [](const Outgoing& outgoing) {
    const auto* const reply = std::get_if<PreVoteReply>(&outgoing.message.body);
    return reply != nullptr && reply->granted;
  });
}

/// Each campaign yields only once, so a node that asks again and again in vain cannot prevent it.
void ElectionTurn::yield() {
  const core::State& state = core::state_of(core_);
  if (is_campaigning() || yielded_timer_ == state.timers.election) return;
  end();
  timer_ = yielded_timer_ = state.timers.election;
  yields_until_ = link_->now() + state.options.election_timeout / kCampaignsPerTimeout;
}

void ElectionTurn::end() {
  ticket_.reset();
  ends_at_ = yields_until_ = kNever;
}

}  // namespace libraft::node
