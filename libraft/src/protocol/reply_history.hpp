// ReplyHistory: a running hash of the replies of a state machine, at points that all nodes choose alike.
#pragma once

#include "codec/rpc.hpp"

#include <libraft/state_machine.hpp>
#include <libraft/types.hpp>

#include <array>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace libraft::protocol {

/// The hash is a sum, so the difference of two points covers exactly the entries between them. Nodes can therefore
/// compare any range that both have applied, wherever each has begun.
///
/// Level n keeps the sums at the last 64 multiples of 8^n. So the history has a bounded size, reaches back over 100
/// million entries, and locates a difference to about a seventh of its age.
///
/// Invariant: each point from `start_` to `last_` that points_at(last_) lists has its sum in `levels_`.
class ReplyHistory {
 public:
  static constexpr std::size_t kLevels = 8;
  static constexpr std::size_t kPointsOfLevel = 64;
  static constexpr std::size_t kPointsMax = kLevels * kPointsOfLevel;
  static_assert(kPointsMax <= rpc::Checkpoint::kReplySumsMax);

  /// Returns the indexes that a history keeps when it ends at `last`, newest first.
  [[nodiscard]] static std::vector<LogIndex> points_at(LogIndex last);

  /// Forgets everything. The next batch follows `applied`.
  void begin_after(LogIndex applied);
  /// Adds a batch that has its replies.
  void add(ApplyBatch& batch);

  [[nodiscard]] LogIndex last() const { return last_; }
  /// Returns the sums at the first elements of points_at(last()), as far as the history reaches.
  [[nodiscard]] std::vector<std::uint64_t> sums() const;

 private:
  void advance_to(LogIndex index);
  void note_last();

  LogIndex start_;
  LogIndex last_;
  std::uint64_t sum_ = 0;
  std::array<std::vector<std::uint64_t>, kLevels> levels_;  // each grows to kPointsOfLevel
};

}  // namespace libraft::protocol
