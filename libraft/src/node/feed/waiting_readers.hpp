// WaitingReaders: holds the readers of the feed until there are entries for them, or until their wait ends.
#pragma once

#include "node/request.hpp"
#include "node/subsystem.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <system_error>
#include <tuple>
#include <utility>

namespace libraft::node {

/// A member that is cut off sees no entries, just like a member of an idle cluster. So a wait ends with an empty batch
/// only after a read of bounded age has confirmed that the reader lacks nothing. All readers share that read, and none
/// is made before a wait ends, so a quiescent group sleeps until then.
///
/// Protocol lane only. Invariant: each reader is in `readers_`, `by_position_` and `by_deadline_`.
class WaitingReaders {
 public:
  explicit WaitingReaders(const Services& node) : node_(node) {}

  void add(FeedRequest&& request);
  /// Returns the last entry that the node can deliver. A reader at or before it gets entries, or errc::compacted.
  [[nodiscard]] LogIndex last_deliverable() const;
  /// Removes a reader at or before last_deliverable(). Those with the same position and bound follow each other.
  [[nodiscard]] std::optional<FeedRequest> take_next();

  /// Call it in each round.
  void watch_leader();
  void on_time(TimePoint now);
  void on_confirmed(const StateConfirmed& result);
  [[nodiscard]] TimePoint next_deadline() const { return std::min(ask_at(), give_up_at_); }
  [[nodiscard]] std::size_t size() const { return readers_.size(); }
  void drop_cancelled();
  void end_all(std::error_code error);

 private:
  using Number = std::uint64_t;

  [[nodiscard]] TimePoint ask_at() const;
  [[nodiscard]] Duration patience() const;
  [[nodiscard]] FeedRequest remove(Number number);

  const Services& node_;
  Number last_number_ = 0;
  std::map<Number, FeedRequest> readers_;
  std::set<std::tuple<LogIndex, std::size_t, Number>> by_position_;  // and by the bound of the batch
  std::set<std::pair<TimePoint, Number>> by_deadline_;
  std::optional<TimePoint> asked_at_;      // while a ConfirmState has no answer
  TimePoint retry_at_ = TimePoint::min();  // no ConfirmState is posted before this
  TimePoint give_up_at_ = kNever;          // while readers wait on a node that has no leader, or is no member
};

}  // namespace libraft::node
