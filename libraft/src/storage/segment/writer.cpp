#include "storage/segment/writer.hpp"

#include "base/to_size.hpp"

#include <algorithm>
#include <utility>

namespace libraft::storage {
namespace {

constexpr std::size_t kBufferBytesKept = 8u << 20;
/// A small write prepares the space for this many of its size, so that it takes at most about twice as long.
constexpr std::uint64_t kPreparedWrites = 16;
/// Writes of at least this many pages take less time without preparation.
constexpr std::uint64_t kLargeWritePages = 8;
/// A file has room for a few writes.
constexpr std::uint64_t kFilePagesMin = 8;

std::error_code read_exactly(File& file, std::uint64_t offset, std::uint64_t bytes, std::string& into) {
  into.resize(base::to_size(bytes));
  const auto got = file.read_at(offset, into);
  if (!got) return got.error();
  return *got == bytes ? std::error_code{} : errc::io_error;
}

}  // namespace

Expected<> SegmentWriter::explained(std::error_code error) const {
  if (!error) return {};
  const std::string path = directory_.segment_path(end_.segment);
  if (error == errc::corrupt_data) return failed(error, path + ": the file was deleted while the log was open");
  return with_path(path, error);
}

// --- Opening -------------------------------------------------------------------------------------------------------

Expected<> SegmentWriter::resume(const ScannedLog& log) {
  end_ = log.end;
  checksum_ = log.checksum;
  last_record_ = log.last_record;
  is_packed_ = log.layout == Layout::packed;
  page_bytes_ = directory_.page_bytes();
  file_size_ = log.file_size;
  return explained(reopen(log));
}

Expected<> SegmentWriter::remove_remains(const ScannedLog& log) {
  if (log.tail.bytes != 0) {
    if (const auto error = remove_tail(end_.offset)) return explained(error);
  }
  if (log.leftovers.empty()) return {};
  LIBRAFT_TRY(directory_.remove(log.leftovers));
  return with_path(directory_.path(), files_.sync_directory(directory_.path()));
}

/// If a sync of an earlier process failed, its last write may be readable but not on the disk. Another sync alone would
/// not help: after the error, the kernel may treat the unwritten pages as clean. But to write them again puts a write
/// at risk that may have been acknowledged. So in an aligned segment, the process that sees a sync fail hands the pages
/// to the kernel again. If it was killed before that, the device shows it.
std::error_code SegmentWriter::reopen(const ScannedLog& last) {
  auto file = files_.open(directory_.segment_path(end_.segment), OpenMode::write);
  if (!file) return file.error();
  file_ = *std::move(file);
  const std::uint64_t from = last.unsure_from;
  const std::uint64_t to = last.end.offset;
  if (is_packed_) {
    if (const auto error = write_again(from, to)) return error;
  }
  if (const auto error = file_->sync()) {
    static_cast<void>(write_again(from, to));
    return error;
  }
  if (!is_packed_ && from < to) {
    if (const auto error = restore_unwritten(from, to)) return error;
  }
  return files_.sync_directory(directory_.path());
}

/// Removes the remains of a torn write, or of an older segment, and reserves their space again.
std::error_code SegmentWriter::remove_tail(std::uint64_t end) {
  const std::uint64_t size = file_size_;
  if (const auto error = cut(end)) return error;
  // Without space, the next write begins a new file.
  const auto error = file_->truncate(std::max(size, file_size_));
  if (error && error != errc::no_space) return error;
  if (!error) file_size_ = std::max(size, file_size_);
  return file_->sync();
}

/// Ends the file behind the write that ends at `end`. The end markers come first, so that a crash between the two steps
/// raises no suspicion.
std::error_code SegmentWriter::cut(std::uint64_t end) {
  file_size_ = end;
  filled_ = 0;
  if (!is_packed_) {
    buffer_.clear();
    fill_unused(buffer_, {end_.segment, end}, page_bytes_);
    const auto error = file_->write_at(end, buffer_);
    if (error && error != errc::no_space) return error;
    if (const auto failure = file_->sync()) return final_error(failure);
    if (!error) file_size_ += page_bytes_;
  }
  return file_->truncate(file_size_);
}

std::error_code SegmentWriter::write_again(std::uint64_t from, std::uint64_t to) {
  constexpr std::uint64_t kRewriteBytes = 1u << 20;
  for (std::uint64_t at = from; at < to; at += kRewriteBytes) {
    if (const auto error = read_exactly(*file_, at, std::min(kRewriteBytes, to - at), buffer_)) return error;
    if (const auto error = file_->write_at(at, buffer_)) return error;
  }
  return {};
}

/// Writes the bytes again if the device has others than the cache. They were not acknowledged then.
std::error_code SegmentWriter::restore_unwritten(std::uint64_t from, std::uint64_t to) {
  std::string cached;
  if (const auto error = read_exactly(*file_, from, to - from, cached)) return error;
  std::string stored(cached.size(), '\0');
  const auto count = file_->read_from_device(from, stored);
  if (count && *count == stored.size() && stored == cached) return {};
  if (const auto error = file_->write_at(from, cached)) return error;
  return file_->sync();
}

// --- Writing -------------------------------------------------------------------------------------------------------

Expected<> SegmentWriter::append(const AddRecords& add_records) {
  WriteEncoder encoder(end_, checksum_, buffer_);
  add_records(encoder);
  padding_ = encoder.finish(page_bytes_);
  const Place end = encoder.end();
  if (const auto error = write_buffer(end_.offset)) return explained(error);
  advance(end, encoder);
  return {};
}

std::error_code SegmentWriter::write_buffer(std::uint64_t offset) {
  end_write(offset);
  if (const auto error = file_->write_at(offset, buffer_)) {
    if (error != errc::no_space) return error;
    if (const auto failure = cut(offset)) return final_error(failure);
    if (const auto failure = file_->sync()) return final_error(failure);
    return errc::no_space;
  }
  if (const auto error = file_->sync()) {
    static_cast<void>(file_->write_at(offset, buffer_));  // see reopen()
    return final_error(error);
  }
  if (file_->is_removed()) return errc::corrupt_data;
  return {};
}

/// The first write to a packed log comes here too. Until the new file has its name, a crash leaves the old log and a
/// temporary file. Afterwards, the first record of the new file says where the old one ends.
Expected<> SegmentWriter::create(std::uint64_t segment, std::string_view head, const AddRecords& add_records) {
  if (!file_) page_bytes_ = directory_.page_bytes();
  WriteEncoder encoder({segment, 0}, checksum_, buffer_);
  encoder.add_head(head);
  add_records(encoder);
  padding_ = encoder.finish(page_bytes_);
  const Place end = encoder.end();
  fill_unused(buffer_, {segment, 0}, buffer_.size() + page_bytes_);
  auto created = create_file(directory_.segment_path(segment));
  if (!created) return failed_in(directory_.segment_path(segment), created.error());
  file_ = std::move(created->file);
  is_packed_ = false;
  file_size_ = created->size;
  prepared_ = created->is_reused ? file_size_ : 0;
  filled_ = 0;
  advance(end, encoder);
  return {};
}

void SegmentWriter::advance(const Place& end, const WriteEncoder& written) {
  end_ = end;
  checksum_ = written.checksum();
  last_record_ = written.last_record();
  if (buffer_.capacity() > kBufferBytesKept) std::string().swap(buffer_);
}

/// End markers follow each write. So the next start sees whether another write had begun, although the file
/// may have been used before.
///
/// A sync takes longer if the file system must note that reserved space is in use now. So a small write that reaches
/// such space fills the next part of the file as well. To fill a whole file at once would stop all writes for too long.
void SegmentWriter::end_write(std::uint64_t write_at) {
  std::uint64_t end = write_at + buffer_.size() + page_bytes_;
  const bool is_small = end - write_at < kLargeWritePages * page_bytes_;
  small_writes_ = is_small ? small_writes_ + 1 : 0;
  if (end <= filled_) return;
  if (end > prepared_) {
    const std::uint64_t ahead = kPreparedWrites * std::max<std::uint64_t>(buffer_.size(), page_bytes_);
    if (is_small) end = std::min(end + ahead, file_size_);
    prepared_ = end;
  }
  filled_ = end;
  fill_unused(buffer_, {end_.segment, write_at}, end - write_at);
}

/// It begins behind the end markers of the last write, so a torn page looks like the remains of an older segment.
Expected<> SegmentWriter::prepare_ahead() {
  constexpr std::uint64_t kAheadBytesMax = 4u << 20;
  if (small_writes_ < 2 * kPreparedWrites || filled_ != prepared_) return {};
  const std::uint64_t ahead = std::min(4 * small_writes_ * page_bytes_, kAheadBytesMax);
  if (filled_ <= end_.offset || filled_ >= std::min(end_.offset + ahead / 2, file_size_)) return {};
  const std::uint64_t end = std::min(filled_ + ahead, file_size_);
  // Linux caches a large write in a large folio, and walks through all of it for each page that is written later.
  for (std::uint64_t at = filled_; at < end; at += buffer_.size()) {
    buffer_.clear();
    fill_unused(buffer_, {end_.segment, at}, std::min(kPreparedWrites * page_bytes_, end - at));
    if (const auto error = file_->write_at(at, buffer_)) {
      small_writes_ = 0;
      return unless_full(explained(error));
    }
  }
  if (const auto error = file_->sync()) return explained(final_error(error));
  filled_ = prepared_ = end;
  return {};
}

/// Opens a new file, or one that can be used again, and sets `path` to its name.
Result<SegmentWriter::NewFile> SegmentWriter::open_file(std::string& path) {
  while (auto spare = retired_.take_spare()) {
    // A crash could give the file its old name back, unless the directory is synced. So its content must stay until
    // then.
    if (const auto error = directory_.sync()) return error;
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

/// Creates a file that contains the buffer, durably. Until it is complete, it has a temporary name.
Result<SegmentWriter::NewFile> SegmentWriter::create_file(const std::string& path) {
  std::string temporary = path + std::string(kTemporarySuffix);
  auto opened = open_file(temporary);
  if (!opened) return as_no_space(opened.error());
  NewFile created = *std::move(opened);
  const auto free = files_.free_bytes(directory_.path());
  const std::uint64_t wanted = free ? std::min(segment_bytes_, *free / kFilesInFreeSpace) : segment_bytes_;
  created.size = std::max<std::uint64_t>({wanted, kFilePagesMin * page_bytes_, buffer_.size()});
  File& file = *created.file;
  auto error = file.truncate(created.size);
  // If the free space was wrong, the node must learn that while there is still room to write a compaction.
  const bool is_surprise = error == errc::no_space && file_ && free && *free >= created.size;
  const bool gives_up = !std::exchange(was_surprised_, is_surprise) && is_surprise;
  // An almost full disk may have room for less.
  while (error == errc::no_space && !gives_up && created.size > buffer_.size()) {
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
  if (const auto failure = directory_.sync()) return failure;
  return created;
}

}  // namespace libraft::storage
