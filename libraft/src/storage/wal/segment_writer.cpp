#include "storage/wal/segment_writer.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <utility>

#include "storage/wal/file_errors.hpp"
#include "storage/wal/log_scan.hpp"

namespace libraft::wal {
namespace {

constexpr std::size_t kBufferBytesKept = 8u << 20;
constexpr std::uint64_t kPreparedBytes = 256u << 10;
/// Writes of at least this size take less time without preparation.
constexpr std::uint64_t kLargeWriteBytes = 32u << 10;
constexpr std::uint64_t kShortFileBytesMin = 4u << 10;

/// Removes everything after `size`, durably, after a write that found no space.
std::error_code undo_write(File& file, std::uint64_t size) {
  if (const auto error = file.truncate(size)) return final_error(error);
  if (const auto error = file.sync()) return final_error(error);
  return errc::no_space;
}

}  // namespace

// --- Opening -------------------------------------------------------------------------------------------------------

std::error_code SegmentWriter::resume(const Place& end, std::uint64_t file_size, std::uint64_t last_write) {
  file_size_ = file_size;
  auto file = files_.open(folder_ + "/" + segment_name(end.segment), OpenMode::write);
  if (!file) return file.error();
  file_ = *std::move(file);
  if (const auto error = write_again(last_write, end.offset)) return error;
  return files_.sync_directory(folder_);
}

std::error_code SegmentWriter::remove_tail(std::uint64_t end) {
  if (const auto error = file_->truncate(end)) return error;
  const auto error = file_->truncate(file_size_);
  if (error && error != errc::no_space) return error;
  if (error) file_size_ = end;  // the next write begins a new file
  return file_->sync();
}

/// If a sync of an earlier process failed, its last write may be readable but not on the disk. Another sync alone would
/// not help: after the error, the kernel may treat the unwritten pages as clean.
std::error_code SegmentWriter::write_again(std::uint64_t from, std::uint64_t to) {
  constexpr std::uint64_t kRewriteBytes = 1u << 20;
  for (std::uint64_t at = from; at < to; at += kRewriteBytes) {
    buffer_.resize(std::min(kRewriteBytes, to - at));
    const auto got = file_->read_at(at, buffer_);
    if (!got) return got.error();
    if (*got != buffer_.size()) return errc::io_error;
    if (const auto error = file_->write_at(at, buffer_)) return error;
  }
  return file_->sync();
}

// --- Writing -------------------------------------------------------------------------------------------------------

std::error_code SegmentWriter::append(std::uint64_t offset) {
  end_write();
  prepare_space(offset);
  if (const auto error = file_->write_at(offset, buffer_)) {
    if (error != errc::no_space) return error;
    file_size_ = offset;
    return undo_write(*file_, offset);
  }
  if (const auto error = file_->sync()) return final_error(error);
  if (file_->is_removed()) return errc::corrupt_data;
  trim_buffer();
  return {};
}

std::error_code SegmentWriter::create(std::uint64_t segment) {
  end_write();
  auto created = create_file(folder_ + "/" + segment_name(segment));
  if (!created) return created.error();
  file_ = std::move(created->file);
  file_size_ = created->size;
  prepared_ = created->is_reused ? file_size_ : 0;
  trim_buffer();
  return {};
}

void SegmentWriter::trim_buffer() {
  if (buffer_.capacity() > kBufferBytesKept) std::string().swap(buffer_);
}

/// Zeros follow each write. So the next start sees whether another write had begun, although the file may have been
/// used before.
void SegmentWriter::end_write() {
  buffer_.append(kHeaderBytes, '\0');
}

/// A sync takes longer if the file system must note that reserved space is in use now. So a small write that
/// reaches such space fills the next part of the file with zeros. To fill a whole file at once would stop all writes
/// for too long.
void SegmentWriter::prepare_space(std::uint64_t write_at) {
  const std::uint64_t end = write_at + buffer_.size();
  if (end <= prepared_) return;
  prepared_ = buffer_.size() < kLargeWriteBytes ? std::min(end + kPreparedBytes, file_size_) : end;
  buffer_.resize(prepared_ - write_at, '\0');
}

/// Opens a new file, or one that can be used again, and sets `path` to its name.
Result<SegmentWriter::NewFile> SegmentWriter::open_file(std::string& path) {
  while (auto spare = retired_.take_spare()) {
    // A crash could give the file its old name back, unless the folder is synced. So its content must stay until then.
    if (const auto error = files_.sync_directory(folder_)) return final_error(error);
    auto file = files_.open(*spare, OpenMode::write);
    if (!file && is_too_many_files(file.error())) {
      retired_.put_back(*std::move(spare));
      return file.error();
    }
    if (!file) continue;  // somebody has removed it
    path = *std::move(spare);
    return NewFile{*std::move(file), 0, true};
  }
  auto file = files_.open(path, OpenMode::create_or_truncate);
  if (!file) return file.error();
  return NewFile{*std::move(file), 0, false};
}

std::uint64_t SegmentWriter::next_file_bytes() {
  const auto free = files_.free_bytes(folder_);
  return free ? std::min(segment_bytes_, std::max(*free / kFilesInFreeSpace, kShortFileBytesMin)) : segment_bytes_;
}

/// Creates a file that contains the buffer, durably. Until it is complete, it has a temporary name.
Result<SegmentWriter::NewFile> SegmentWriter::create_file(const std::string& path) {
  std::string temporary = path + std::string(kTemporarySuffix);
  auto opened = open_file(temporary);
  if (!opened) {
    // Nothing has changed, so the node may retry.
    return is_too_many_files(opened.error()) ? make_error_code(errc::no_space) : opened.error();
  }
  NewFile created = *std::move(opened);
  created.size = std::max<std::uint64_t>(next_file_bytes(), buffer_.size());
  File& file = *created.file;
  auto error = file.truncate(created.size);
  while (error == errc::no_space && created.size > buffer_.size()) {  // an almost full disk may have room for less
    created.size = std::max<std::uint64_t>(created.size / 8, buffer_.size());
    error = file.truncate(created.size);
  }
  if (!error) error = file.write_at(0, buffer_);
  if (!error) {
    if (const auto failure = file.sync()) return final_error(failure);
    error = files_.rename(temporary, path);
  }
  if (error) {
    static_cast<void>(files_.remove(temporary));  // if this fails, the next open() removes the file
    return error;
  }
  if (const auto failure = files_.sync_directory(folder_)) return final_error(failure);
  return created;
}

}  // namespace libraft::wal
