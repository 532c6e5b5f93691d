// Cleaner: copies what the groups still need out of the oldest segment, so that the segment can be deleted.
//
// Each record that it writes stands alone and changes no contents, only a place. So a crash may keep any prefix of
// them, and no record marks the beginning or the end of a rewrite. The records are made from the index, in the same
// thread as all other records, so they cannot overtake a truncation or a tombstone.
#pragma once

#include <libraft/storage/shared_log.hpp>

#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>
#include <set>
#include <vector>

#include "storage/shared/extent_reader.hpp"
#include "storage/shared/group_snapshots.hpp"
#include "storage/shared/journal.hpp"

namespace libraft::storage::shared {

/// Invariant: the cleaner works only while the old segments contain more garbage than live records, or the oldest one
/// of a long log does. So on average, it copies at most one byte for each byte that it frees. Damage and a shortage of
/// space are exceptions.
///
/// Threads: the one that writes the log, except for the last three functions.
class Cleaner {
 public:
  Cleaner(const Journal& journal, const SnapshotDirectory& snapshots, Faults& faults, const SharedLogOptions& options)
      : journal_(journal),
        snapshots_(snapshots),
        faults_(faults),
        log_bytes_goal_(options.log_bytes_goal),
        on_snapshot_wanted_(options.on_snapshot_wanted) {}

  /// Returns true if add_copies() has work.
  [[nodiscard]] bool is_due() const { return !is_paused_ && has_work(); }
  /// Returns true if the last segment is damaged, so that the next write must begin a new one.
  [[nodiscard]] bool needs_new_segment() const { return !is_paused_ && damaged_ == journal_.index().end().segment; }
  /// Adds about `bytes` of records to an empty draft. If it is not written, call pause().
  void add_copies(Draft& draft, std::uint64_t bytes);
  /// Names the groups whose entries are in the segments beyond the goal, unless a snapshot would cost more than they
  /// do. Call it after each write.
  void ask_for_snapshots();

  /// Stops the work until resume(), because it cannot succeed now.
  void pause();
  void resume() { is_paused_ = false; }

  /// Has all segments up to this one emptied, whatever it costs.
  void evacuate(std::uint64_t segment);
  void set_short_of_space(bool is_short) { is_short_of_space_ = is_short; }
  /// Has the next ask_for_snapshots() consider this group again, because its node may have missed the last request.
  void ask_again(GroupId group);

 private:
  [[nodiscard]] bool has_work() const;
  [[nodiscard]] std::uint64_t goal() const;
  /// Returns the newest segment that the log must lose to reach its goal, or zero.
  [[nodiscard]] std::uint64_t last_surplus_segment() const;
  [[nodiscard]] std::vector<GroupId> groups_in(std::uint64_t segment) const;
  /// Returns false if the draft reached `bytes` first.
  [[nodiscard]] bool copy_group(GroupId id, ExtentReader& reader, Draft& draft, std::uint64_t bytes);

  const Journal& journal_;
  const SnapshotDirectory& snapshots_;
  Faults& faults_;
  const std::uint64_t log_bytes_goal_;
  const std::function<void(GroupId)> on_snapshot_wanted_;

  std::uint64_t segment_ = 0;    // the one that is being emptied
  std::vector<GroupId> groups_;  // that still have records there
  bool is_paused_ = false;
  bool is_blocked_ = false;      // a record of this pass over groups_ could not be read
  std::uint64_t asked_for_ = 0;  // the sum of the numbers of the first and the last segment at that time

  std::atomic<std::uint64_t> damaged_{0};
  std::atomic<bool> is_short_of_space_{false};
  std::mutex mutex_;  // guards newcomers_
  std::set<GroupId> newcomers_;
};

}  // namespace libraft::storage::shared
