// RoundTrips: how long the followers take to acknowledge entries.
#pragma once

#include "platform/compiler.hpp"

#include <libraft/message.hpp>
#include <libraft/types.hpp>

#include <cstddef>
#include <optional>
#include <vector>

namespace libraft::node {

/// Measures one AppendEntries for each follower at a time.
///
/// Replies do not say which message they answer. So it only measures messages with new entries, because no reply to an
/// earlier message can acknowledge these.
class RoundTrips {
 public:
  void on_sent(const Message& message, TimePoint now);
  void on_received(const Message& message, TimePoint now);
  /// Returns the last measurement in the current term, or zero if there is none.
  [[nodiscard]] Duration of(NodeId follower) const;
  void prefetch() const { platform::prefetch_all(followers_); }

 private:
  struct Follower {
    NodeId id;
    LogIndex sent;                         // the last entry that was sent
    std::optional<TimePoint> waits_since;  // for an acknowledgement of `awaited`
    LogIndex awaited;
    Duration last{};
  };

  /// Returns the number of followers if `id` is not among them.
  [[nodiscard]] std::size_t position_of(NodeId id) const;

  Term term_;
  std::vector<Follower> followers_;
};

}  // namespace libraft::node
