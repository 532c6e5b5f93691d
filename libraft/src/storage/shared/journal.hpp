// Journal: the segments and the mark of a shared log, and the index of their records.
#pragma once

#include <libraft/file_system.hpp>

#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>

#include "storage/segment/manifest_files.hpp"
#include "storage/segment/retired_files.hpp"
#include "storage/segment/writer.hpp"
#include "storage/shared/faults.hpp"
#include "storage/shared/group_index.hpp"
#include "storage/shared/group_manifest.hpp"
#include "storage/shared/hint_files.hpp"
#include "storage/shared/log_replay.hpp"
#include "storage/shared/records.hpp"
#include "storage/wal/log_scan.hpp"

namespace libraft::shared {

/// Invariant: the index contains exactly the durable records. The mark is written after the records that it describes,
/// and before a segment is deleted. After any error but errc::no_space, nothing may be written any more.
///
/// Threads: one at a time writes, and only that one may use index(). The last group of functions is for all threads.
class Journal {
 public:
  Journal(const std::shared_ptr<FileSystem>& files, std::string folder, std::uint64_t segment_bytes,
          bool may_open_lazily);

  /// Locks the folder and reads the log, or salvages a damaged one. Changes nothing in a folder that has a log.
  [[nodiscard]] Result<Replayed> replay(std::string& why);
  /// Makes the replayed log durable, or creates a new one. Removes what a crash has left behind.
  [[nodiscard]] Fault resume(Replayed log);

  [[nodiscard]] const GroupIndex& index() const { return index_; }
  [[nodiscard]] std::uint64_t take_generation() { return next_generation_++; }
  /// Returns true if the last segment has room for this many bytes of records.
  [[nodiscard]] bool fits(std::uint64_t bytes) const { return writer_.fits(bounds_.end.offset + bytes); }
  /// Makes the records durable in the last segment, or in a new one if they do not fit.
  [[nodiscard]] Fault append(const Draft& draft);
  /// Makes the records durable in a new segment.
  [[nodiscard]] Fault begin_segment(const Draft& draft, wal::Layout layout);
  /// The layout of the last segment.
  [[nodiscard]] wal::Layout layout() const { return writer_.layout(); }
  /// Records the end of the log in the mark. Then deletes a few of the oldest segments, if no group needs them.
  [[nodiscard]] Fault write_mark();
  [[nodiscard]] bool mark_is_behind() const { return marked_ != bounds_; }
  /// Returns true if a copy of the mark or of the roster is damaged or missing. write_mark() restores it.
  [[nodiscard]] bool mark_needs_repair() const { return marks_.needs_repair() || roster_.needs_repair(); }
  [[nodiscard]] bool has_unused_segment() const {
    return index_.segments().size() > 1 && index_.segments().front().live == 0;
  }
  /// Returns an error if the folder or the last segment was deleted.
  [[nodiscard]] Fault check_files();

  /// Calls `visit` with the index, which no write changes meanwhile, and returns its result.
  template <class Visit>
  auto inspect(Visit visit) const {
    const std::lock_guard lock(mutex_);
    return visit(index_);
  }
  [[nodiscard]] FileSystem& files() const { return files_; }
  [[nodiscard]] const std::string& folder() const { return folder_; }
  [[nodiscard]] std::string path(std::uint64_t segment) const { return folder_ + "/" + wal::segment_name(segment); }
  [[nodiscard]] std::uint64_t segment_bytes() const { return segment_bytes_; }
  [[nodiscard]] wal::RetiredFiles& retired() { return retired_; }
  /// See Summaries::want().
  bool want_summaries() { return summaries_.want(); }
  /// Returns false if the start has verified the records of the segment, or if the log has written them since.
  [[nodiscard]] bool may_be_unverified(std::uint64_t segment) const { return segment <= last_skipped_; }
  /// Verifies the copies of the mark and of the roster. Returns the number of bytes read.
  std::uint64_t verify_mark() { return marks_.verify() + roster_.verify(); }

 private:
  void begin_summary(std::uint64_t segment);
  [[nodiscard]] Fault commit(const Draft& draft, std::optional<std::string_view> padding, std::uint64_t checksum);
  [[nodiscard]] Fault store_mark(const Bounds& bounds, bool needs_roster);
  [[nodiscard]] Fault explained(std::error_code error, const std::string& file);

  FileSystem& files_;
  const std::string folder_;
  const std::uint64_t segment_bytes_;
  std::unique_ptr<FileLock> lock_;
  wal::RetiredFiles retired_;
  wal::MarkFiles marks_;
  Roster roster_;
  Summaries summaries_;
  std::uint64_t last_skipped_ = 0;

  // Used by the thread that writes.
  wal::SegmentWriter writer_;
  Bounds bounds_;
  Bounds marked_;
  std::uint64_t next_generation_ = 1;
  std::optional<Summary> summary_;  // of the last segment, if it has all records so far

  mutable std::mutex mutex_;  // guards changes of index_
  GroupIndex index_;
};

}  // namespace libraft::shared
