#include "node/snapshot/supply_turns.hpp"

#include "node/snapshot/transfer_turns.hpp"

#include <algorithm>

namespace libraft::node {
namespace {

/// A peer repeats its request at least every two election timeouts.
constexpr int kAskerSilenceTimeouts = 4;

}  // namespace

SupplyTurns::Verdict SupplyTurns::admit(const Asked& asked) {
  if (link_ == nullptr) return Verdict::serve;
  const TimePoint now = link_->now();
  base::Places& places = link_->budget().transfers;
  Turn& turn = turns_[asked.route.from];
  turn.last = asked;
  turn.forget_at = now + kAskerSilenceTimeouts * election_timeout_;
  forget_at_ = std::min(forget_at_, turn.forget_at);
  if (asked.wanted.offset > turn.offset) {
    turn.offset = asked.wanted.offset;
    turn.advanced_at = now;
  }
  const bool is_stalled = turn.is_sending && now - turn.advanced_at >= kTurnStallTimeouts * election_timeout_;
  if (is_stalled && places.is_contended()) end(asked.route.from);
  // No transfer displaces this one, because a peer that gives up loses the parts that it has.
  if (!turn.ticket) turn.ticket = link_->queue_for(places, {.peer = asked.route.from});
  if (!turn.ticket->is_granted()) return turn.has_sent ? Verdict::decline : Verdict::announce_wait;
  if (!turn.is_sending) {
    turn.is_sending = turn.has_sent = true;
    turn.offset = asked.wanted.offset;
    turn.advanced_at = now;
  }
  return Verdict::serve;
}

std::optional<SupplyTurns::Asked> SupplyTurns::granted() const {
  for (const auto& [peer, turn] : turns_) {
    if (turn.ticket && turn.ticket->is_granted() && !turn.is_sending) return turn.last;
  }
  return std::nullopt;
}

void SupplyTurns::end(NodeId peer) {
  const auto found = turns_.find(peer);
  if (found == turns_.end()) return;
  found->second.ticket.reset();
  found->second.is_sending = false;
}

void SupplyTurns::on_time(TimePoint now) {
  if (now < forget_at_) return;
  std::erase_if(turns_, [now](const auto& each) { return now >= each.second.forget_at; });
  forget_at_ = kNever;
  for (const auto& [peer, turn] : turns_) forget_at_ = std::min(forget_at_, turn.forget_at);
}

std::size_t SupplyTurns::sending() const {
  const auto is_sending = [](const auto& each) { return each.second.is_sending; };
  return static_cast<std::size_t>(std::count_if(turns_.begin(), turns_.end(), is_sending));
}

void SupplyTurns::clear() {
  turns_.clear();
  forget_at_ = kNever;
}

}  // namespace libraft::node
