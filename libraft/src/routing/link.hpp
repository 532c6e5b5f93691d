// Link: what a router knows about the way to another host, and how much may be on it.
#pragma once

#include "base/memory/queue.hpp"

#include <libraft/types.hpp>

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace libraft::routing {

/// A host takes the calls and polls of a router in their order. So an answer confirms that all earlier ones have left
/// the queue of the transport, which would drop what does not fit.
///
/// Invariant: `unconfirmed_bytes_` is the sum of `sent_`.
class Link {
 public:
  /// Returns true if a poll should follow, so that the confirmation does not wait for a slow group.
  [[nodiscard]] bool on_sent(TimePoint now, std::size_t bytes, std::size_t bytes_max) {
    if (sent_.empty() || sent_.back().at != now) sent_.push_back({now, 0});
    sent_.back().bytes += bytes;
    unconfirmed_bytes_ += bytes;
    unpolled_bytes_ += bytes;
    if (unpolled_bytes_ < bytes_max / 4) return false;
    unpolled_bytes_ = 0;
    return true;
  }
  /// The host has answered something that was sent at `sent_at`.
  void on_answer(TimePoint now, TimePoint sent_at) {
    heard_at_ = now;
    answered_upto_ = std::max(answered_upto_, sent_at);
    forget_before(sent_at);
  }
  void forget_before(TimePoint time) {
    for (; !sent_.empty() && sent_.front().at < time; sent_.pop_front()) unconfirmed_bytes_ -= sent_.front().bytes;
  }

  [[nodiscard]] std::size_t unconfirmed_bytes() const { return unconfirmed_bytes_; }
  /// Returns true if the host has answered after `heard_after`, but only what was sent before `sent_at`.
  [[nodiscard]] bool is_behind(TimePoint sent_at, TimePoint heard_after) const {
    return answered_upto_ < sent_at && heard_at_ > heard_after;
  }

  base::Queue<std::uint64_t> waiting;  ///< the calls that find no room; some may have gone elsewhere

 private:
  struct Sent {
    TimePoint at;
    std::size_t bytes = 0;
  };

  base::Queue<Sent> sent_;
  std::size_t unconfirmed_bytes_ = 0;
  std::size_t unpolled_bytes_ = 0;
  TimePoint heard_at_ = TimePoint::min();
  TimePoint answered_upto_ = TimePoint::min();
};

}  // namespace libraft::routing
