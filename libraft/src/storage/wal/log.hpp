// Log: appends records to the log files of a folder, reads entries, and removes files that are no longer needed.
#pragma once

#include <libraft/entry.hpp>
#include <libraft/file_system.hpp>
#include <libraft/result.hpp>
#include <libraft/storage.hpp>

#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <system_error>
#include <vector>

#include "storage/segment/retired_files.hpp"
#include "storage/segment/writer.hpp"
#include "storage/wal/log_scan.hpp"
#include "storage/wal/log_state.hpp"
#include "storage/wal/segment_index.hpp"

namespace libraft::wal {

/// Invariant: the records in the files give `state_`, and everything before the current write is durable. A write that
/// finds no space leaves no trace. After any other error, the object must not be used any more.
///
/// Threads: read() and segments() may run beside write().
class Log {
 public:
  Log(FileSystem& files, RetiredFiles& retired, std::string folder, std::uint64_t segment_bytes)
      : files_(files), retired_(retired), folder_(std::move(folder)), segment_bytes_(segment_bytes) {}

  /// Creates the first file. The folder has no log.
  [[nodiscard]] std::error_code create(const SegmentHead& head);
  /// Takes the state and the segments out of `scan`, and makes them durable. Call remove_remains() next.
  [[nodiscard]] std::error_code resume(LogScan& scan);
  /// Removes what a crash left behind.
  [[nodiscard]] std::error_code remove_remains(const LogScan& scan);

  /// The batch must follow the rules of WriteBatch. If the last segment was deleted, returns errc::corrupt_data, and
  /// the state stays as it was.
  [[nodiscard]] std::error_code write(const WriteBatch& batch);
  /// Returns the free space of the volume. If it is short, first removes all files that the log does not need.
  [[nodiscard]] Result<std::uint64_t> free_bytes(std::uint64_t snapshot_bytes);
  /// The next file begins with this configuration.
  void set_configuration(const ConfigurationAt& configuration) { state_.head.configuration = configuration; }

  /// See Storage::read(). If a file cannot be read, `why` names it.
  [[nodiscard]] Result<std::vector<Entry>> read(LogIndex first, LogIndex last, std::size_t bytes_max, std::string& why);
  /// Returns the segments that the log needs now. Their bytes up to Segment::end never change.
  [[nodiscard]] std::deque<Segment> segments();

  /// Call these only from the thread that writes. A read changes LogState::marks, so state() must not be asked for
  /// them.
  [[nodiscard]] const LogState& state() const { return state_; }
  [[nodiscard]] Mark mark(const SideState& side) const;
  [[nodiscard]] LogOutline outline() const;
  [[nodiscard]] std::uint64_t bytes() const;  ///< about the size of the entries
  [[nodiscard]] std::uint64_t last_padding_bytes() const { return padding_bytes_; }
  [[nodiscard]] std::string last_path() const { return path(segments_.back().number); }
  [[nodiscard]] Place end() const { return {segments_.back().number, segments_.back().end}; }
  [[nodiscard]] bool last_file_is_removed() { return writer_.is_removed(); }

 private:
  /// Where the entries of a read are, and what they must be.
  struct Located {
    std::vector<storage::EntryMarks::Mark> marks;
    std::vector<LogId> term_runs;
    std::uint64_t removals = 0;
  };

  [[nodiscard]] Result<Located> locate(LogIndex first, LogIndex last) const;
  void refine(const Located& located, const storage::EntryMarks::Mark& entry);
  template <class Visit>
  void for_each_record(const WriteBatch& batch, Visit visit) const;
  [[nodiscard]] Layout layout_for(const WriteBatch& batch) const;
  [[nodiscard]] std::error_code append(const WriteBatch& batch);
  [[nodiscard]] std::error_code begin_segment(const WriteBatch& batch, Layout layout);
  void commit(const WriteBatch& batch, Place at, std::uint64_t checksum);
  [[nodiscard]] std::error_code remove_compacted_segments(int count_max);
  [[nodiscard]] std::string path(std::uint64_t segment) const { return folder_ + "/" + segment_name(segment); }

  FileSystem& files_;
  RetiredFiles& retired_;
  const std::string folder_;
  const std::uint64_t segment_bytes_;

  // Used by the thread that writes.
  SegmentWriter writer_{files_, retired_, folder_, segment_bytes_};
  std::uint64_t checksum_ = 0;
  std::uint64_t last_record_ = 0;    // its position in the last segment
  std::uint64_t padding_bytes_ = 0;  // of the last write

  mutable std::mutex mutex_;  // guards changes of the members below, which readers use
  LogState state_;
  std::deque<Segment> segments_;
  std::uint64_t removals_ = 0;  // counts the records that have removed entries
};

}  // namespace libraft::wal
