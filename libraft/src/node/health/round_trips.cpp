#include "node/health/round_trips.hpp"

#include <chrono>
#include <variant>

namespace libraft::node {
namespace {

/// The message or its reply was probably lost.
constexpr std::chrono::seconds kPatience{1};

}  // namespace

std::size_t RoundTrips::position_of(NodeId id) const {
  std::size_t at = 0;
  while (at < followers_.size() && followers_[at].id != id) ++at;
  return at;
}

void RoundTrips::on_sent(const Message& message, TimePoint now) {
  const auto* const append = std::get_if<AppendEntries>(&message.body);
  if (append == nullptr || append->entries.empty()) return;
  if (append->term != term_) {
    term_ = append->term;
    followers_.clear();
  }
  const std::size_t at = position_of(message.route.to);
  if (at == followers_.size()) followers_.emplace_back().id = message.route.to;
  Follower& follower = followers_[at];
  const LogIndex last = append->entries.back().id.index;
  if (last <= follower.sent) return;  // the follower gets these entries again
  follower.sent = last;
  if (follower.waits_since && now - *follower.waits_since < kPatience) return;
  follower.waits_since = now;
  follower.awaited = last;
}

void RoundTrips::on_received(const Message& message, TimePoint now) {
  const auto* const reply = std::get_if<AppendEntriesReply>(&message.body);
  if (reply == nullptr || reply->term != term_ || !reply->accepted) return;
  const std::size_t at = position_of(message.route.from);
  if (at == followers_.size()) return;
  Follower& follower = followers_[at];
  if (!follower.waits_since || reply->match < follower.awaited) return;
  follower.last = now - *follower.waits_since;
  follower.waits_since.reset();
}

Duration RoundTrips::of(NodeId follower) const {
  const std::size_t at = position_of(follower);
  return at == followers_.size() ? Duration{} : followers_[at].last;
}

}  // namespace libraft::node
