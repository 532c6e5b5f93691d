// SpaceWatch: decides from the free space when to compact early, and when to take no more commands.
//
// A node frees space only by a snapshot, and needs room for it first. If each command can grow the state by its own
// size, the next snapshot is at most as large as the last one plus the log after it. That much is the reserve, plus
// some slack for votes, for entries in flight and for errors of these estimates:
//
//     room = free - last snapshot - log after it - slack
//
// A byte of log takes two bytes of room. With less room than slack, the node compacts. Without room, it stops.
#pragma once

#include <libraft/status.hpp>
#include <libraft/types.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>

namespace libraft::node {

/// The bytes that a storage holds, as its core estimates them.
///
/// If the state machine has no snapshots, all bytes count as `covered_log`, which needs no reserve.
struct SpaceUsage {
  LogIndex snapshot_index;
  std::uint64_t snapshot = 0;
  std::uint64_t covered_log = 0;  ///< entries that the snapshot covers
  std::uint64_t new_log = 0;      ///< entries after the snapshot, including `unwritten`
  std::uint64_t unwritten = 0;
  std::uint64_t incoming = 0;         ///< the stored part of a snapshot from the leader
  bool is_saving = false;             ///< an own snapshot is using up the reserve
  std::uint64_t other_snapshots = 0;  ///< of the groups of a host, which need no room at the same time as `snapshot`
  bool has_durable_state = false;     ///< whose size is unknown
  bool lacks_inodes = false;
};

/// Until the first measurement, there is room for everything.
class SpaceWatch {
 public:
  /// A snapshot that has failed is repeated after `retry_pause`, or when the free space has grown.
  explicit SpaceWatch(Duration retry_pause) : retry_pause_(retry_pause) {}
  void set_retry_pause(Duration retry_pause) { retry_pause_ = retry_pause; }

  /// Takes a measurement. Returns true if the node should take a snapshot now.
  [[nodiscard]] bool on_measured(std::uint64_t free, const SpaceUsage& usage, TimePoint now);
  /// The two halves of on_measured().
  void measure(std::uint64_t free_bytes, const SpaceUsage& usage);
  [[nodiscard]] bool wants_snapshot(const SpaceUsage& usage, TimePoint now);
  /// Takes the room of a volume that this many groups share. Each of them compacts its part of the slack.
  void follow(const SpaceWatch& volume, std::size_t groups);
  /// A measurement has failed, so there is room for everything again.
  void forget() { space_.reset(); }
  /// The log has grown. Returns true once if it is time for another measurement.
  [[nodiscard]] bool on_appended(std::uint64_t bytes);

  [[nodiscard]] bool is_exhausted() const { return space_ && room_ <= 0; }
  /// See Health::trailing_bytes_max.
  [[nodiscard]] std::optional<std::uint64_t> trailing_bytes_max() const;
  [[nodiscard]] const std::optional<DiskSpace>& space() const { return space_; }

 private:
  struct Attempt {
    LogIndex snapshot_index;  ///< of the snapshot that was to be replaced
    std::int64_t free = 0;
    TimePoint at;
  };

  [[nodiscard]] bool is_snapshot_due(std::int64_t free, const SpaceUsage& usage, TimePoint now) const;

  Duration retry_pause_;
  std::optional<DiskSpace> space_;
  std::int64_t free_ = 0;
  std::int64_t groups_ = 1;
  std::int64_t slack_ = 0;
  std::int64_t room_ = 0;
  std::optional<std::int64_t> measure_at_;  // a room
  std::optional<Attempt> attempt_;
};

}  // namespace libraft::node
