// Pacing: how long the saving of a snapshot pauses, so that the log keeps its latency (docs/decisions/0042).
#pragma once

#include <libraft/export.hpp>
#include <libraft/types.hpp>

#include <cstdint>
#include <mutex>

namespace libraft::node {

/// The times of writes show whether the disk has room, and pauses that end late show that the processors have none.
///
/// Invariant: a pause never lets the log grow by more than a quarter of what is saved. Protocol lane only, except
/// the last two functions.
class LIBRAFT_EXPORT Pacing {
 public:
  void on_write(TimePoint now, PersistId id, std::uint64_t bytes);
  void on_persisted(TimePoint now, PersistId upto);
  void begin_save();
  /// `last` is the last entry of the snapshot.
  void end_save(LogIndex last);
  /// Saves make no pause from `time` on, until one has covered the entry `awaited`.
  void hurry_from(TimePoint time, LogIndex awaited);

  /// The save has `worked` since its last pause, and has `saved_bytes` in all.
  [[nodiscard]] Duration pause_after(TimePoint now, Duration worked, std::uint64_t saved_bytes) const;
  /// A pause has lasted `late` longer than it should.
  void on_paused(Duration late);

 private:
  PersistId timed_;  // zero if no write is timed
  TimePoint timed_since_;
  double usual_ns_ = 0;  // about the median time of a write outside of saves
  bool is_saving_ = false;
  LogIndex awaited_;

  mutable std::mutex mutex_;
  // By mutex_:
  // The length of a pause, relative to the work before it. The larger one counts.
  double disk_factor_ = 0;
  double processor_factor_ = 0;
  std::uint64_t log_bytes_ = 0;
  TimePoint written_at_ = TimePoint::min();
  TimePoint hurries_from_ = kNever;
};

}  // namespace libraft::node
