// SegmentWriter: makes writes durable in the last file of a log, and begins new files.
#pragma once

#include <libraft/file_system.hpp>
#include <libraft/result.hpp>

#include <cstdint>
#include <memory>
#include <string>
#include <system_error>
#include <utility>

#include "storage/segment/record.hpp"
#include "storage/segment/retired_files.hpp"

namespace libraft::wal {

/// Reserved space is of no use to a snapshot. So a file takes at most this part of the free space, and files are kept
/// for reuse only while the space is sufficient for as many.
inline constexpr std::uint64_t kFilesInFreeSpace = 32;

/// The last segment of a log, as a start has found it.
struct LastSegment {
  Place end;
  std::uint64_t file_size = 0;
  /// The records from here to `end` may be only in the cache of the system.
  std::uint64_t unsure_from = 0;
  Layout layout = Layout::packed;
};

/// Invariant: a write that finds no space leaves no trace. After any other error, the object must not be used any more.
/// In an aligned segment, no call writes to a page of a write that has succeeded, unless a sync has failed.
class SegmentWriter {
 public:
  SegmentWriter(FileSystem& files, RetiredFiles& retired, std::string folder, std::uint64_t segment_bytes)
      : files_(files), retired_(retired), folder_(std::move(folder)), segment_bytes_(segment_bytes) {}

  /// Continues a log, and makes its last write durable.
  [[nodiscard]] std::error_code resume(const LastSegment& last);
  /// Removes the remains of a torn write, or of an older segment, and reserves their space again.
  [[nodiscard]] std::error_code remove_tail(std::uint64_t end);

  /// The records of the next write.
  [[nodiscard]] std::string& buffer() { return buffer_; }
  /// The layout of the last segment.
  [[nodiscard]] Layout layout() const { return layout_; }
  /// Returns true if the file has room for records up to the position `end`, and for their padding.
  [[nodiscard]] bool fits(std::uint64_t end) const {
    return padded_end(end, layout_) + unused_bytes_min(layout_) <= file_size_;
  }
  /// Makes the buffer durable at `offset`. Returns errc::corrupt_data if the file was deleted.
  [[nodiscard]] std::error_code append(std::uint64_t offset);
  /// Makes the buffer durable as the beginning of a new file.
  [[nodiscard]] std::error_code create(std::uint64_t segment, Layout layout);
  [[nodiscard]] bool is_removed() { return file_->is_removed(); }
  /// Lets the system drop the beginning of the file from its cache.
  void forget_cache(std::uint64_t bytes) { file_->forget_cache(0, bytes); }

 private:
  struct NewFile {
    std::unique_ptr<File> file;
    std::uint64_t size = 0;
    bool is_reused = false;
  };

  [[nodiscard]] std::error_code write_again(std::uint64_t from, std::uint64_t to);
  [[nodiscard]] std::error_code restore_unwritten(std::uint64_t from, std::uint64_t to);
  [[nodiscard]] std::error_code cut(std::uint64_t end);
  void trim_buffer();
  void end_write(std::uint64_t write_at);
  [[nodiscard]] Result<NewFile> open_file(std::string& path);
  [[nodiscard]] std::uint64_t next_file_bytes(Layout layout);
  [[nodiscard]] Result<NewFile> create_file(const std::string& path, Layout layout);

  FileSystem& files_;
  RetiredFiles& retired_;
  const std::string folder_;
  const std::uint64_t segment_bytes_;

  std::unique_ptr<File> file_;
  std::uint64_t segment_ = 0;
  Layout layout_ = Layout::packed;
  std::uint64_t file_size_ = 0;
  std::uint64_t prepared_ = 0;  // up to here, the file needs no new space on the disk
  std::uint64_t filled_ = 0;    // up to here, the unused sectors have end markers
  std::string buffer_;
};

}  // namespace libraft::wal
