// SnapshotWindow: how much of a snapshot a leader has in flight to one follower.
#pragma once

#include "base/limits.hpp"

#include <libraft/export.hpp>
#include <libraft/types.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

namespace libraft::core {

/// Returns the most parts of a snapshot that are in flight to a follower, or that wait there for the disk.
[[nodiscard]] LIBRAFT_EXPORT std::size_t snapshot_parts_max(const base::CoreSettings& options);

/// Adapts to the link by delay, like TCP Vegas (Brakmo and Peterson, 1995): the window grows while it is acknowledged
/// soon, and shrinks when it queues up. A small window has small parts, so that no part on a slow link takes long
/// enough to count as lost.
///
/// Invariant: at most snapshot_parts_max() parts are in flight, each of at most Limits::snapshot_chunk_bytes.
class SnapshotWindow {
 public:
  explicit SnapshotWindow(const base::CoreSettings& options);

  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }
  /// The size of the next part.
  [[nodiscard]] std::size_t part_bytes(const base::CoreSettings& options) const;
  /// Returns true if another part fits, now that the follower has stored the snapshot up to `stored`.
  [[nodiscard]] bool has_room(const base::CoreSettings& options, std::uint64_t stored) const;

  /// The part that ends at `end` was sent.
  void sent(const base::CoreSettings& options, std::uint64_t stored, std::uint64_t end, TimePoint now);
  /// The follower has stored the snapshot up to `stored`.
  void acknowledged(const base::CoreSettings& options, std::uint64_t stored, TimePoint now);
  /// The parts in flight are sent again. The follower or the transport may have had no room for them.
  void lost(const base::CoreSettings& options);

  friend bool operator==(const SnapshotWindow&, const SnapshotWindow&) = default;

 private:
  /// A part that has filled the window. Its round trip includes the time for all parts before it.
  struct TimedPart {
    std::uint64_t end = 0;
    TimePoint sent_at;
    friend bool operator==(const TimedPart&, const TimedPart&) = default;
  };

  void resize(const base::CoreSettings& options, std::uint64_t bytes);

  std::uint64_t bytes_ = 0;
  std::vector<std::uint64_t> ends_;  // of the parts in flight, ascending
  std::optional<TimedPart> timed_;
  std::optional<Duration> shortest_round_trip_;
  bool has_lost_ = false;
};

}  // namespace libraft::core
