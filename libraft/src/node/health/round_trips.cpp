#include "node/health/round_trips.hpp"

#include <chrono>
#include <variant>

namespace libraft::node {
namespace {

/// The message or its reply was probably lost.
constexpr std::chrono::seconds kPatience{1};

}  // namespace

void RoundTrips::on_sent(const Message& message, TimePoint now) {
  const auto* const append = std::get_if<AppendEntries>(&message.body);
  if (append == nullptr || append->entries.empty()) return;
  if (append->term != term_) {
    term_ = append->term;
    followers_.clear();
  }
  Follower& follower = followers_[message.route.to];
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
  const auto found = followers_.find(message.route.from);
  if (found == followers_.end()) return;
  Follower& follower = found->second;
  if (!follower.waits_since || reply->match < follower.awaited) return;
  follower.last = now - *follower.waits_since;
  follower.waits_since.reset();
}

Duration RoundTrips::of(NodeId follower) const {
  const auto found = followers_.find(follower);
  return found == followers_.end() ? Duration{} : found->second.last;
}

}  // namespace libraft::node
