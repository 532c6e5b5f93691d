// FairQueue: the frames of all groups that wait for one connection.
#pragma once

#include <libraft/bytes.hpp>
#include <libraft/types.hpp>

#include <cstddef>
#include <deque>
#include <list>
#include <span>
#include <unordered_map>
#include <vector>

namespace libraft::transport {

/// Groups take turns, and each turn is worth the same number of bytes (deficit round robin).
///
/// A group may hold as much as is still free of three quarters of the queue. So busy groups end up with equal shares,
/// and leave room for one more. The last quarter is for groups that hold little.
///
/// Invariant: the frames take at most `bytes_max`, or three quarters of it and one frame. A group has one turn in
/// `turns_` if it has a backlog, and takes no memory otherwise.
class FairQueue {
 public:
  explicit FairQueue(std::size_t bytes_max) : bytes_max_(bytes_max) {}

  /// True if no group waits for a turn.
  [[nodiscard]] bool empty() const { return turns_.empty(); }
  /// Returns false if the group has used up its share.
  [[nodiscard]] bool push(GroupId group, std::span<const Bytes> frame);
  /// Returns the pieces of the next frame, or none. Adds each group to `relieved` that push() has refused and that has
  /// no frames left.
  [[nodiscard]] std::vector<Bytes> pop(std::vector<GroupId>& relieved);
  /// Drops all frames, and adds each group to `relieved` that push() has refused.
  void clear(std::vector<GroupId>& relieved);

 private:
  static constexpr std::size_t kTurnBytes = 16u << 10;

  struct Frame {
    std::vector<Bytes> pieces;
    std::size_t bytes = 0;
  };
  struct Backlog {
    std::list<Frame> frames;
    std::size_t bytes = 0;
    std::size_t credit_bytes = kTurnBytes;  ///< what the group may still send in its turn
    bool was_refused = false;
  };

  [[nodiscard]] bool has_room(const Backlog& backlog, std::size_t bytes) const;

  const std::size_t bytes_max_;
  std::size_t bytes_ = 0;
  std::unordered_map<GroupId, Backlog> backlogs_;
  std::deque<GroupId> turns_;
};

}  // namespace libraft::transport
