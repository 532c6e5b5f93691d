// Freshness: knows how recently the state of this node was current, for reads of bounded age.
#pragma once

#include <libraft/core.hpp>
#include <libraft/types.hpp>

#include <map>
#include <optional>

namespace libraft::node {

/// A read index covers every write that was acknowledged before the index was *requested* (thesis §6.4). So the state
/// at that index was current then. A heartbeat proves nothing like that: its leader may be deposed, and it may be late.
///
/// All times are those of Runtime::boot_time(). A wrong clock weakens only the reads that accept an age.
class Freshness {
 public:
  /// Call it before the core gets the request `id`.
  void on_requested(RequestId id, TimePoint now) { requested_at_.try_emplace(id, now); }
  void on_outcome(const ReadOutcome& outcome, LogIndex applied);

  /// Returns an index at which the state was current at most `max_age` ago. It prefers one that is applied.
  [[nodiscard]] std::optional<LogIndex> index_within(Duration max_age, TimePoint now, LogIndex applied);
  /// Returns true if it is time for the next read index. It then arrives before a read has to wait for it.
  [[nodiscard]] bool is_refresh_due(Duration max_age, TimePoint now) const {
    return requested_at_.empty() && newest_ && now - newest_->at > max_age / 2;
  }

 private:
  struct Proof {
    TimePoint at;
    LogIndex index;
  };

  void note_applied(LogIndex applied) {
    if (newest_ && newest_->index <= applied) applied_ = newest_;
  }

  std::map<RequestId, TimePoint> requested_at_;
  std::optional<Proof> newest_;
  std::optional<Proof> applied_;  // the newest one whose index is applied
};

}  // namespace libraft::node
