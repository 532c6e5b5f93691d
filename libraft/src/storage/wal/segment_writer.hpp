// SegmentWriter: makes writes durable in the last file of a log, and begins new files.
#pragma once

#include <libraft/file_system.hpp>
#include <libraft/result.hpp>

#include <cstdint>
#include <memory>
#include <string>
#include <system_error>
#include <utility>

#include "storage/wal/record.hpp"
#include "storage/wal/retired_files.hpp"

namespace libraft::wal {

/// Reserved space is of no use to a snapshot. So a file takes at most this part of the free space, and files are kept
/// for reuse only while the space is sufficient for as many.
inline constexpr std::uint64_t kFilesInFreeSpace = 32;

/// Invariant: a write that finds no space leaves no trace. After any other error, the object must not be used any more.
class SegmentWriter {
 public:
  SegmentWriter(FileSystem& files, RetiredFiles& retired, std::string folder, std::uint64_t segment_bytes)
      : files_(files), retired_(retired), folder_(std::move(folder)), segment_bytes_(segment_bytes) {}

  /// Continues a log that ends at `end`, and makes its last write durable, which begins at `last_write`.
  [[nodiscard]] std::error_code resume(const Place& end, std::uint64_t file_size, std::uint64_t last_write);
  /// Removes the remains of a torn write, or of an older segment, and reserves their space again.
  [[nodiscard]] std::error_code remove_tail(std::uint64_t end);

  /// The records of the next write.
  [[nodiscard]] std::string& buffer() { return buffer_; }
  /// Returns true if the file has room for records up to the position `end`.
  [[nodiscard]] bool fits(std::uint64_t end) const { return end + kHeaderBytes <= file_size_; }
  /// Makes the buffer durable at `offset`. Returns errc::corrupt_data if the file was deleted.
  [[nodiscard]] std::error_code append(std::uint64_t offset);
  /// Makes the buffer durable as the beginning of a new file.
  [[nodiscard]] std::error_code create(std::uint64_t segment);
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
  void trim_buffer();
  void end_write();
  void prepare_space(std::uint64_t write_at);
  [[nodiscard]] Result<NewFile> open_file(std::string& path);
  [[nodiscard]] std::uint64_t next_file_bytes();
  [[nodiscard]] Result<NewFile> create_file(const std::string& path);

  FileSystem& files_;
  RetiredFiles& retired_;
  const std::string folder_;
  const std::uint64_t segment_bytes_;

  std::unique_ptr<File> file_;
  std::uint64_t file_size_ = 0;
  std::uint64_t prepared_ = 0;  // up to here, the file needs no new space on the disk
  std::string buffer_;
};

}  // namespace libraft::wal
