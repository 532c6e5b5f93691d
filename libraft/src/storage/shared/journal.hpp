// Journal: the segments and the superblock of a shared log, the index of their records, and the errors that stop it.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "storage/segment/writer.hpp"
#include "storage/shared/log_replay.hpp"
#include "storage/shared/manifest.hpp"

namespace libraft::storage::shared {

/// The errors that outlast the call which found them.
///
/// Invariant: the first final error stays. Thread-safe, and without a lock as long as there is no fault.
class Faults {
 public:
  /// Ends the log for all groups.
  void fail(Failure failure) {
    const std::lock_guard lock(mutex_);
    if (!has_failed_) final_ = std::move(failure);
    has_any_ = true;  // first, so that of() agrees with has_failed()
    has_failed_ = true;
  }
  /// Stops one group, whose data cannot be read, until forget().
  void report_damage(const Owner& owner, const std::string& detail) {
    const std::lock_guard lock(mutex_);
    damage_.try_emplace(owner, detail);
    has_any_ = true;
  }
  void forget(const Owner& owner) {
    const std::lock_guard lock(mutex_);
    damage_.erase(owner);
    has_any_ = has_failed_ || !damage_.empty();
  }

  /// Returns the final error of the log, or else the damage of `owner`.
  [[nodiscard]] Expected<> of(const Owner& owner) const {
    if (!has_any_) return {};
    const std::lock_guard lock(mutex_);
    if (has_failed_) return std::unexpected(final_);
    const auto damaged = damage_.find(owner);
    return damaged == damage_.end() ? Expected<>{} : failed(errc::corrupt_data, damaged->second);
  }
  [[nodiscard]] Expected<> of_log() const { return of({}); }
  [[nodiscard]] bool has_failed() const { return has_failed_; }

 private:
  std::atomic<bool> has_any_{false};
  std::atomic<bool> has_failed_{false};
  mutable std::mutex mutex_;  // guards the members below, and changes of those above
  Failure final_;
  std::map<Owner, std::string> damage_;
};

/// Invariant: the index contains exactly the durable records. The superblock is written after the records that it
/// describes, and before a segment is deleted. After any error but errc::no_space, nothing may be written any more.
///
/// Threads: one at a time writes, and only that one may use index(). The last group of functions is for all threads.
class Journal {
 public:
  Journal(const Directory& directory, std::uint64_t segment_bytes, bool may_open_lazily)
      : directory_(directory), segment_bytes_(segment_bytes), hint_files_(directory, may_open_lazily) {}

  /// Locks the directory and reads the log, or salvages a damaged one. Changes nothing in a directory that has a log.
  [[nodiscard]] Expected<Replayed> replay();
  /// Takes the replayed log over, and makes its last write durable. This needs no new space.
  [[nodiscard]] Expected<> resume(Replayed log);
  /// Records what resume() has found, or creates a new log. Removes what a crash has left behind. After errc::no_space,
  /// call it again. Nothing else may be written before it has succeeded.
  [[nodiscard]] Expected<> finish_resume();

  [[nodiscard]] const GroupIndex& index() const { return index_; }
  [[nodiscard]] std::uint64_t take_generation() { return next_generation_++; }
  /// Returns true if the last segment has room for this many bytes of records.
  [[nodiscard]] bool fits(std::uint64_t bytes) const { return writer_.fits(bytes); }
  /// Before the log writes records that need a superblock, both files of that must exist. A salvaged log opens only
  /// with a manifest, so it also needs room for one. The first function makes that room, and the second only looks.
  [[nodiscard]] Expected<> reserve_superblock(const Draft& draft);
  [[nodiscard]] bool fits_superblock(const Draft& draft);
  /// Makes the records durable in the last segment, or in a new one if they do not fit.
  [[nodiscard]] Expected<> append(const Draft& draft);
  /// Makes the records durable in a new segment.
  [[nodiscard]] Expected<> begin_segment(const Draft& draft);
  [[nodiscard]] std::uint64_t page_bytes() const { return writer_.page_bytes(); }
  /// Records the end of the log in the superblock. Then deletes a few of the oldest segments, if no group needs them.
  [[nodiscard]] Expected<> write_superblock(Purpose purpose);
  [[nodiscard]] bool superblock_is_behind() const { return recorded_ != bounds_; }
  /// Returns true if a copy of the superblock or the manifest is damaged or missing. write_superblock() restores it.
  [[nodiscard]] bool superblock_needs_repair() const { return superblock_.needs_repair() || groups_.needs_repair(); }
  [[nodiscard]] bool has_unused_segment() const {
    return index_.segments().size() > 1 && index_.segments().front().live == 0;
  }
  /// Returns an error if the directory or the last segment was deleted.
  [[nodiscard]] Expected<> check_files();
  [[nodiscard]] Expected<> prepare_ahead() { return writer_.prepare_ahead(); }

  /// Calls `visit` with the index, which no write changes meanwhile, and returns its result.
  template <class Visit>
  auto inspect(Visit visit) const {
    const std::lock_guard lock(mutex_);
    return visit(index_);
  }
  [[nodiscard]] bool is_resumed() const { return is_resumed_; }
  [[nodiscard]] const Directory& directory() const { return directory_; }
  [[nodiscard]] std::uint64_t segment_bytes() const { return segment_bytes_; }
  [[nodiscard]] RetiredFiles& retired() { return retired_; }
  /// See HintFiles::want().
  bool want_hints() { return hint_files_.want(); }
  /// Returns false if the start has verified the records of the segment, or if the log has written them since.
  [[nodiscard]] bool may_be_unverified(std::uint64_t segment) const { return segment <= last_skipped_; }
  /// Verifies the copies of the superblock and the manifest. Returns the number of bytes read.
  std::uint64_t verify_superblock() { return superblock_.verify() + groups_.verify(); }

 private:
  [[nodiscard]] Expected<> take_over(const Replayed& log);
  void begin_hints(std::uint64_t segment);
  [[nodiscard]] Expected<> commit(const Draft& draft);
  [[nodiscard]] Expected<> store_superblock(Purpose purpose, const Bounds& bounds, bool needs_groups);
  [[nodiscard]] bool needs_salvage(const Bounds& bounds) const { return bounds.first < first_after_salvage_; }

  const Directory& directory_;
  const std::uint64_t segment_bytes_;
  DirectoryLock lock_{directory_};
  RetiredFiles retired_{directory_};
  SuperblockFiles superblock_{directory_};
  Manifest groups_{directory_};
  HintFiles hint_files_;
  std::uint64_t last_skipped_ = 0;
  std::atomic<bool> is_resumed_{false};

  // Until finish_resume() has succeeded.
  std::optional<Replayed> replayed_;  // without its index and its hints
  bool is_taken_over_ = false;
  bool has_new_segment_ = false;

  // Used by the thread that writes.
  SegmentWriter writer_{directory_, retired_, segment_bytes_};
  Bounds bounds_;
  Bounds recorded_;
  std::uint64_t first_after_salvage_ = 0;  // a segment; each start salvages again while there are older ones
  std::uint64_t next_generation_ = 1;
  std::optional<Hints> hints_;  // of the last segment, if it has all records so far

  mutable std::mutex mutex_;  // guards changes of index_
  GroupIndex index_;
};

}  // namespace libraft::storage::shared
