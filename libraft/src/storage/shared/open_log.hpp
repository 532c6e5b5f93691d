// OpenLog: the parts of a shared log, and what its storages do for all groups together.
#pragma once

#include <libraft/result.hpp>
#include <libraft/storage/shared_log.hpp>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <unordered_set>

#include "storage/segment/scrub.hpp"
#include "storage/shared/group_snapshots.hpp"
#include "storage/shared/write_queue.hpp"

namespace libraft::storage::shared {

/// Lets the calls of all storages do a periodic job once, without a clock. A call does the job if its storage has
/// already called since the job was last done. So the job is done as often as the most active node asks for it.
class Rounds {
 public:
  /// `seen` belongs to the calling storage.
  [[nodiscard]] bool is_due(std::uint64_t& seen) {
    std::uint64_t round = seen;
    const bool is_due = round_.compare_exchange_strong(round, seen + 1);
    seen = is_due ? seen + 1 : round;
    return is_due;
  }

 private:
  std::atomic<std::uint64_t> round_{0};
};

/// Verifies the segments, the snapshots, the superblock and the manifest. Damage stops only the groups that need the
/// damaged bytes. For a segment, the cleaner finds them while it moves the others out.
///
/// Threads: one at a time, beside the writes of the log.
class LogScrub {
 public:
  LogScrub(Journal& journal, SnapshotDirectory& snapshots, Cleaner& cleaner, Faults& faults)
      : journal_(journal), snapshots_(snapshots), cleaner_(cleaner), faults_(faults) {}

  /// See Storage::scrub(). After an error, the next step continues with the next file.
  [[nodiscard]] Expected<Scrubbed> step(std::size_t bytes);

 private:
  [[nodiscard]] Expected<bool> verify_segments(ScrubBudget& budget);
  [[nodiscard]] Expected<> verify_snapshot(ScrubBudget& budget);

  Journal& journal_;
  SnapshotDirectory& snapshots_;
  Cleaner& cleaner_;
  Faults& faults_;
  SegmentScrub segments_{SegmentScrub::Chain::within_segments};
  Owner owner_;                           // of the current or the last snapshot
  std::optional<std::uint64_t> version_;  // of the current snapshot
  std::optional<SnapshotFile> snapshot_;
};

/// Thread-safe after open().
class OpenLog {
 public:
  /// What a storage has seen of the Rounds.
  struct Seen {
    std::uint64_t tend = 0;
    std::uint64_t scrub = 0;
    std::uint64_t free_bytes = 0;
    std::uint64_t reclaim = 0;
    std::uint64_t opening = 0;
    bool has_waited = false;  ///< finish_opening() has found no space for it before
  };

  OpenLog(const std::string& folder, const SharedLogOptions& options, const LogSettings& settings);
  OpenLog(const OpenLog&) = delete;
  OpenLog& operator=(const OpenLog&) = delete;
  ~OpenLog();

  /// Returns sentences about what was repaired. If the disk is full, it may only learn which groups exist.
  [[nodiscard]] Expected<std::string> open();
  /// Does what open() had no space for. No group may use the log before this has succeeded.
  [[nodiscard]] Expected<> finish_opening(Seen& seen);
  [[nodiscard]] bool is_open() const { return is_open_; }
  [[nodiscard]] bool was_salvaged() const { return was_salvaged_; }

  /// Says that a group is opened lazily. Returns how much of its snapshot the group must verify.
  [[nodiscard]] Opening ask_for_lazy_opening() { return journal_.want_hints() ? Opening::lazy : Opening::whole; }
  /// Reserves a group for one storage, or for its removal. Returns false if it is in use.
  [[nodiscard]] bool claim(GroupId group);
  void release(GroupId group);
  /// Deletes a group that the caller has claimed.
  [[nodiscard]] Expected<> remove(GroupId group);

  // See Storage.
  [[nodiscard]] Expected<> tend(Seen& seen);
  [[nodiscard]] Expected<Scrubbed> scrub(Seen& seen, std::size_t bytes);
  [[nodiscard]] Result<std::uint64_t> free_bytes(Seen& seen);
  [[nodiscard]] bool lacks_inodes() const { return lacks_inodes_; }
  [[nodiscard]] Result<bool> reclaim(Seen& seen);

  [[nodiscard]] Faults& faults() { return faults_; }
  [[nodiscard]] const Journal& journal() const { return journal_; }
  [[nodiscard]] SnapshotDirectory& snapshots() { return snapshots_; }
  [[nodiscard]] Cleaner& cleaner() { return cleaner_; }
  [[nodiscard]] WriteQueue& queue() { return queue_; }

 private:
  [[nodiscard]] bool is_due(Rounds& rounds, std::uint64_t& seen) { return rounds.is_due(seen) || claims_ == 1; }
  [[nodiscard]] Expected<> replay();
  [[nodiscard]] Expected<> advance_opening();
  Result<std::uint64_t> measure();
  [[nodiscard]] std::uint64_t newest_segment() const;

  const Directory directory_;
  Faults faults_;
  Journal journal_;
  SnapshotDirectory snapshots_;
  Cleaner cleaner_;
  GroupCommit commit_;
  WriteQueue queue_;
  std::atomic<bool> is_open_{false};
  bool was_salvaged_ = false;

  std::mutex opening_mutex_;  // guards the three members below
  bool is_replayed_ = false;
  std::string remarks_;
  Expected<> shortage_;  // of the last attempt to open

  Rounds opening_rounds_;
  Rounds tend_rounds_;
  Rounds scrub_rounds_;
  Rounds free_bytes_rounds_;
  Rounds reclaim_rounds_;
  std::atomic<std::size_t> claims_{0};
  /// `free_bytes_` holds until the log leaves this segment. Zero while space is short, because each byte counts then.
  std::atomic<std::uint64_t> cached_for_{0};
  std::atomic<bool> lacks_inodes_{false};

  std::mutex scrub_mutex_;  // guards scrub_
  LogScrub scrub_;
  std::mutex reclaim_mutex_;  // keeps calls of RetiredFiles::reclaim from overlapping

  std::mutex mutex_;  // guards the members below
  std::unordered_set<GroupId> claimed_;
  Result<std::uint64_t> free_bytes_ = std::make_error_code(std::errc::not_supported);
};

}  // namespace libraft::storage::shared
