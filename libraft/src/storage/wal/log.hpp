// Log: appends records to the segments of a wal_storage, reads entries, and removes files that are no longer needed.
#pragma once

#include <libraft/entry.hpp>
#include <libraft/storage.hpp>

#include <cstdint>
#include <deque>
#include <mutex>
#include <vector>

#include "storage/segment/writer.hpp"
#include "storage/wal/log_scan.hpp"
#include "storage/wal/segment_index.hpp"

namespace libraft::storage::wal {

/// Invariant: the records in the files give `state_`, and everything before the current write is durable. A write that
/// finds no space leaves no trace. After any other error, the object must not be used any more.
///
/// Threads: read() and segment_ends() may run beside write().
class Log {
 public:
  Log(const Directory& directory, RetiredFiles& retired, std::uint64_t segment_bytes)
      : directory_(directory), retired_(retired), segment_bytes_(segment_bytes) {}

  /// Creates the first file. The directory has no log.
  [[nodiscard]] Expected<> create(const SegmentHead& head);
  /// Takes the state and the segments out of `scan`, and makes them durable.
  [[nodiscard]] Expected<> resume(LogScan& scan);

  /// The batch must follow the rules of WriteBatch. If the last segment was deleted, returns errc::corrupt_data, and
  /// the state stays as it was.
  [[nodiscard]] Expected<> write(const WriteBatch& batch);
  /// Returns the free space of the volume. If it is short, first removes all files that the log does not need.
  [[nodiscard]] Result<std::uint64_t> free_bytes(std::uint64_t snapshot_bytes);
  /// The next file begins with this configuration.
  void set_configuration(const ConfigurationAt& configuration) { state_.head.configuration = configuration; }

  /// See Storage::read().
  [[nodiscard]] Expected<std::vector<Entry>> read(LogIndex first, LogIndex last, std::size_t bytes_max);
  /// See SegmentScrub::Ends.
  [[nodiscard]] std::vector<Place> segment_ends() const;

  /// Call these only from the thread that writes. A read changes LogState::marks, so state() must not be asked for
  /// them.
  [[nodiscard]] const LogState& state() const { return state_; }
  [[nodiscard]] Superblock manifest(const SideState& side) const;
  [[nodiscard]] SegmentIndex index() const;
  [[nodiscard]] std::uint64_t bytes() const;  ///< about the size of the entries
  [[nodiscard]] std::uint64_t last_padding_bytes() const { return padding_bytes_; }
  [[nodiscard]] SegmentWriter& writer() { return writer_; }

 private:
  /// Where the entries of a read are, and what they must be.
  struct Located {
    std::vector<EntryMarks::Mark> marks;
    std::vector<LogId> term_runs;
    std::uint64_t removals = 0;
  };

  [[nodiscard]] Result<Located> locate(LogIndex first, LogIndex last) const;
  void refine(const Located& located, const EntryMarks::Mark& entry);
  template <class Visit>
  void for_each_record(const WriteBatch& batch, Visit visit) const;
  [[nodiscard]] Expected<> append(const WriteBatch& batch, bool begins_segment);
  void commit(const WriteBatch& batch, Place at);
  [[nodiscard]] Expected<> remove_compacted_segments(int count_max);

  const Directory& directory_;
  RetiredFiles& retired_;
  const std::uint64_t segment_bytes_;

  // Used by the thread that writes.
  SegmentWriter writer_{directory_, retired_, segment_bytes_};
  std::uint64_t padding_bytes_ = 0;  // of the last write

  mutable std::mutex mutex_;  // guards changes of the members below, which readers use
  LogState state_;
  std::deque<Segment> segments_;
  std::uint64_t removals_ = 0;  // counts the records that have removed entries
};

}  // namespace libraft::storage::wal
