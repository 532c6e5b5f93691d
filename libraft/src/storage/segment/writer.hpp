// SegmentWriter: makes writes durable in the last file of a log, and begins new files.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "storage/segment/retired_files.hpp"
#include "storage/segment/scan.hpp"

namespace libraft::storage {

/// Reserved space is of no use to a snapshot. So a file takes at most this part of the free space, and files are kept
/// for reuse only while the space is sufficient for as many.
inline constexpr std::uint64_t kFilesInFreeSpace = 32;

/// Invariant: a write that finds no space leaves no trace. After any other error, the object must not be used any more.
/// No call writes to a page of a write that has succeeded, unless a sync has failed, or a torn write must be removed
/// from a segment that was written with smaller pages. A packed segment is made durable and cut, but never continued.
class SegmentWriter {
 public:
  using AddRecords = std::function<void(WriteEncoder&)>;

  SegmentWriter(const Directory& directory, RetiredFiles& retired, std::uint64_t segment_bytes)
      : directory_(directory), files_(directory.files()), retired_(retired), segment_bytes_(segment_bytes) {}

  /// Continues a log, and makes its last write durable.
  [[nodiscard]] Expected<> resume(const ScannedLog& log);
  /// Removes a torn write and the leftovers. They are evidence, so the superblock must have recorded them before.
  [[nodiscard]] Expected<> remove_remains(const ScannedLog& log);

  /// Returns true if the file has room for this many bytes of records, for their padding and for the end markers. A
  /// packed segment has no room. Nor has one that ends within a page, because it was written with smaller pages.
  [[nodiscard]] bool fits(std::uint64_t bytes) const {
    if (is_packed_ || end_.offset % page_bytes_ != 0) return false;
    return padded_end(end_.offset + bytes, page_bytes_) + page_bytes_ <= file_size_;
  }
  /// Makes records that fit durable in the last segment. Returns errc::corrupt_data if the file was deleted.
  [[nodiscard]] Expected<> append(const AddRecords& add_records);
  /// Makes the records durable in a new segment, behind a first record with the data `head`.
  [[nodiscard]] Expected<> create(std::uint64_t segment, std::string_view head, const AddRecords& add_records);
  /// Returns errc::corrupt_data if the last segment was deleted.
  [[nodiscard]] Expected<> check_file() { return file_->is_removed() ? explained(errc::corrupt_data) : Expected<>{}; }
  /// After many small writes to a new file, prepares the space for the next ones, so that none of them has to.
  [[nodiscard]] Expected<> prepare_ahead();

  [[nodiscard]] const Place& end() const { return end_; }
  [[nodiscard]] std::uint64_t checksum() const { return checksum_; }        ///< of the last record
  [[nodiscard]] std::uint64_t last_record() const { return last_record_; }  ///< its position in the last segment
  [[nodiscard]] std::uint64_t page_bytes() const { return page_bytes_; }
  /// The data of the record that has padded the last write.
  [[nodiscard]] std::string_view padding() const { return padding_; }
  /// Lets the system drop the beginning of the file from its cache.
  void forget_cache(std::uint64_t bytes) { file_->forget_cache(0, bytes); }

 private:
  struct NewFile {
    std::unique_ptr<File> file;
    std::uint64_t size = 0;
    bool is_reused = false;
  };

  [[nodiscard]] Expected<> explained(std::error_code error) const;
  [[nodiscard]] std::error_code reopen(const ScannedLog& last);
  [[nodiscard]] std::error_code remove_tail(std::uint64_t end);
  [[nodiscard]] std::error_code write_buffer(std::uint64_t offset);
  [[nodiscard]] std::error_code write_again(std::uint64_t from, std::uint64_t to);
  [[nodiscard]] std::error_code restore_unwritten(std::uint64_t from, std::uint64_t to);
  [[nodiscard]] std::error_code cut(std::uint64_t end);
  void advance(const Place& end, const WriteEncoder& written);
  void end_write(std::uint64_t write_at);
  [[nodiscard]] Result<NewFile> open_file(std::string& path);
  [[nodiscard]] Result<NewFile> create_file(const std::string& path);

  const Directory& directory_;
  FileSystem& files_;
  RetiredFiles& retired_;
  const std::uint64_t segment_bytes_;

  std::unique_ptr<File> file_;
  Place end_;
  std::uint64_t checksum_ = 0;
  std::uint64_t last_record_ = 0;
  std::string_view padding_;
  bool is_packed_ = false;
  std::uint64_t page_bytes_ = kPageBytesMin;
  std::uint64_t file_size_ = 0;
  std::uint64_t prepared_ = 0;      // up to here, the file needs no new space on the disk
  std::uint64_t filled_ = 0;        // up to here, the unused sectors have end markers
  std::uint64_t small_writes_ = 0;  // in a row
  bool was_surprised_ = false;      // the last file has found less space than the system had reported
  std::string buffer_;
};

}  // namespace libraft::storage
