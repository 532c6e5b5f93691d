#include "storage/wal/log.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <span>
#include <utility>

#include "storage/wal/file_errors.hpp"

namespace libraft::wal {
namespace {

constexpr std::uint64_t kWriteBytesMax = 2u << 30;
constexpr std::size_t kBufferBytesKept = 8u << 20;
constexpr std::uint64_t kPreparedBytes = 256u << 10;
/// Writes of at least this size take less time without preparation.
constexpr std::uint64_t kLargeWriteBytes = 32u << 10;
/// Removing a large file takes time, so a write never removes many.
constexpr int kRemovalsMax = 4;
/// Reserved space is of no use to a snapshot. So a file takes at most this part of the free space, and files are kept
/// for reuse only while the space is sufficient for as many.
constexpr std::uint64_t kFilesInFreeSpace = 32;
constexpr std::uint64_t kShortFileBytesMin = 4u << 10;

/// Removes everything after `size`, durably, after a write that found no space.
std::error_code undo_write(File& file, std::uint64_t size) {
  if (const auto error = file.truncate(size)) return final_error(error);
  if (const auto error = file.sync()) return final_error(error);
  return errc::no_space;
}

}  // namespace

// --- Opening -------------------------------------------------------------------------------------------------------

std::error_code Log::create(const SegmentHead& head) {
  state_ = {};
  state_.head = head;
  return begin_segment({});
}

std::error_code Log::resume(LogScan& scan) {
  state_ = std::move(scan.state);
  segments_ = std::move(scan.segments);
  checksum_ = scan.checksum;
  file_size_ = scan.file_size;
  auto file = files_.open(path(segments_.back().number), OpenMode::write);
  if (!file) return file.error();
  file_ = *std::move(file);
  if (const auto error = write_again(scan.last_write, segments_.back().end)) return error;
  return files_.sync_directory(folder_);
}

std::error_code Log::remove_remains(const LogScan& scan) {
  if (scan.tail.bytes != 0) {
    // Removes the remains of a torn write, or of an older segment, and reserves their space again.
    const std::uint64_t end = segments_.back().end;
    if (const auto error = file_->truncate(end)) return error;
    const auto error = file_->truncate(file_size_);
    if (error && error != errc::no_space) return error;
    if (error) file_size_ = end;  // the next write begins a new file
    if (const auto failure = file_->sync()) return failure;
  }
  for (const std::string& name : scan.leftovers) {
    if (const auto error = files_.remove(folder_ + "/" + name)) return error;
  }
  return scan.leftovers.empty() ? std::error_code{} : files_.sync_directory(folder_);
}

/// If a sync of an earlier process failed, its last write may be readable but not on the disk. Another sync alone would
/// not help: after the error, the kernel may treat the unwritten pages as clean.
std::error_code Log::write_again(std::uint64_t from, std::uint64_t to) {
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

/// Calls `visit(type, id, data)` for each record that stores a part of the batch.
template <class Visit>
void Log::for_each_record(const WriteBatch& batch, Visit visit) const {
  const bool truncates = batch.truncate_from && *batch.truncate_from <= state_.head.last.index;
  const bool moves_start = batch.new_start && *batch.new_start != state_.head.start;
  if (batch.hard_state) {
    visit(RecordType::hard_state, LogId{{}, batch.hard_state->term}, encode_vote(batch.hard_state->vote));
  }
  if (truncates) visit(RecordType::truncation, LogId{*batch.truncate_from, {}}, std::string_view{});
  if (moves_start) visit(RecordType::start, *batch.new_start, std::string_view{});
  for (const Entry& entry : batch.entries) {
    visit(static_cast<RecordType>(entry.kind), entry.id, entry.data.view());
  }
}

std::error_code Log::write(const WriteBatch& batch) {
  std::uint64_t needed = 0;
  for_each_record(batch,
                  [&needed](RecordType, const LogId&, std::string_view data) { needed += record_bytes(data.size()); });
  if (needed == 0) return {};
  if (needed > kWriteBytesMax) return errc::message_too_large;
  const bool fits = segments_.back().end + needed + kHeaderBytes <= file_size_;
  if (const auto error = fits ? append(batch) : begin_segment(batch)) return error;
  remove_compacted_segments(kRemovalsMax);
  if (buffer_.capacity() > kBufferBytesKept) std::string().swap(buffer_);
  return {};
}

std::error_code Log::append(const WriteBatch& batch) {
  const Place at{segments_.back().number, segments_.back().end};
  WriteEncoder encoder(at, checksum_, buffer_);
  for_each_record(batch, [&](RecordType type, const LogId& id, std::string_view data) { encoder.add(type, id, data); });
  end_write();
  prepare_space(at.offset);
  if (const auto error = file_->write_at(at.offset, buffer_)) {
    if (error != errc::no_space) return error;
    file_size_ = at.offset;
    return undo_write(*file_, at.offset);
  }
  if (const auto error = file_->sync()) return final_error(error);
  if (file_->is_removed()) return errc::corrupt_data;
  commit(batch, at, encoder.checksum());
  return {};
}

std::error_code Log::begin_segment(const WriteBatch& batch) {
  const Place at{segments_.empty() ? 1 : segments_.back().number + 1, 0};
  WriteEncoder encoder(at, checksum_, buffer_);
  encoder.add(RecordType::segment, {LogIndex{at.segment}, {}}, encode_head(state_.head));
  const std::uint64_t head_bytes = buffer_.size();
  for_each_record(batch, [&](RecordType type, const LogId& id, std::string_view data) { encoder.add(type, id, data); });
  end_write();

  auto created = create_file(path(at.segment));
  if (!created) return created.error();
  file_ = std::move(created->file);
  file_size_ = created->size;
  prepared_ = created->is_reused ? file_size_ : 0;
  {
    const std::lock_guard lock(mutex_);
    segments_.push_back({at.segment, head_bytes, {}});
  }
  commit(batch, {at.segment, head_bytes}, encoder.checksum());
  return {};
}

/// Zeros follow each write. So the next start sees whether another write had begun, although the file may have been
/// used before.
void Log::end_write() {
  buffer_.append(kHeaderBytes, '\0');
}

/// A sync takes longer if the file system must note that reserved space is in use now. So a small write that
/// reaches such space fills the next part of the file with zeros. To fill a whole file at once would stop all writes
/// for too long.
void Log::prepare_space(std::uint64_t write_at) {
  const std::uint64_t end = write_at + buffer_.size();
  if (end <= prepared_) return;
  prepared_ = buffer_.size() < kLargeWriteBytes ? std::min(end + kPreparedBytes, file_size_) : end;
  buffer_.resize(prepared_ - write_at, '\0');
}

/// Opens a new file, or one that can be used again, and sets `path` to its name.
Result<Log::NewFile> Log::open_file(std::string& path) {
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

/// The node keeps room for its next snapshot. Files that wait for their removal must not make it refuse commands.
Result<std::uint64_t> Log::free_bytes(std::uint64_t snapshot_bytes) {
  const auto free = files_.free_bytes(folder_);
  if (!free || (*free - std::min(*free, 2 * snapshot_bytes)) / kFilesInFreeSpace >= segment_bytes_) return free;
  remove_compacted_segments(static_cast<int>(segments_.size()));  // no further write may come that would do it
  retired_.remove_surplus();
  if (*free / kFilesInFreeSpace < segment_bytes_) retired_.remove_spares();
  return files_.free_bytes(folder_);
}

std::uint64_t Log::next_file_bytes() {
  const auto free = files_.free_bytes(folder_);
  return free ? std::min(segment_bytes_, std::max(*free / kFilesInFreeSpace, kShortFileBytesMin)) : segment_bytes_;
}

/// Creates a file that contains the buffer, durably. Until it is complete, it has a temporary name.
Result<Log::NewFile> Log::create_file(const std::string& path) {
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

/// Applies a durable batch, whose first record is at `at`, to the state.
void Log::commit(const WriteBatch& batch, Place at, std::uint64_t checksum) {
  checksum_ = checksum;
  Segment& segment = segments_.back();
  const std::lock_guard lock(mutex_);
  for_each_record(batch, [&](RecordType type, const LogId& id, std::string_view data) {
    switch (type) {
      case RecordType::segment:
        break;
      case RecordType::hard_state:
        state_.head.hard_state = *batch.hard_state;
        break;
      case RecordType::truncation:
        state_.truncate(id.index);
        break;
      case RecordType::start:
        state_.start_after(id);
        break;
      case RecordType::configuration:
        static_cast<void>(state_.configurations.add(id, Bytes(data)));  // valid, see broken_rule()
        [[fallthrough]];
      case RecordType::noop:
      case RecordType::command:
        state_.append(id, at);
        segment.last_entry = std::max(segment.last_entry, id.index);
        break;
    }
    at.offset += record_bytes(data.size());
  });
  segment.end = at.offset;
}

/// If a removal fails or is not durable, the next open() removes the file.
void Log::remove_compacted_segments(int count_max) {
  for (int i = 0; i < count_max && segments_.size() > 1; ++i) {
    if (segments_.front().last_entry > state_.head.start.index) return;
    const std::string old = path(segments_.front().number);
    {
      const std::lock_guard lock(mutex_);
      segments_.pop_front();  // first, so that a scrub that misses the file knows why
    }
    retired_.add_segment(old);
  }
}

// --- Reading -------------------------------------------------------------------------------------------------------

std::uint64_t Log::bytes() const {
  const auto marks = state_.marks.between(next(state_.head.start.index), next(state_.head.start.index));
  if (marks.empty()) return 0;
  std::uint64_t bytes = 0;
  for (const Segment& segment : segments_) {
    if (segment.number >= marks.front().file) bytes += segment.end;
  }
  return bytes - marks.front().offset;
}

std::deque<Segment> Log::segments() {
  const std::lock_guard lock(mutex_);
  return segments_;
}

Result<std::vector<Entry>> Log::read(LogIndex first, LogIndex last, std::size_t bytes_max, std::string& why) {
  std::vector<storage::EntryMarks::Mark> marks;
  const auto locate = [&]() -> std::error_code {
    const std::lock_guard lock(mutex_);
    if (first <= state_.head.start.index) return errc::compacted;
    if (last > state_.head.last.index || first > last) return errc::unavailable;
    marks = state_.marks.between(first, last);
    return {};
  };
  if (const auto error = locate()) return error;

  std::vector<Entry> entries;
  std::size_t bytes = 0;
  std::unique_ptr<File> file;
  std::optional<SegmentReader> reader;
  LogIndex index = marks.front().index;
  for (std::size_t i = 0; i < marks.size(); ++i) {
    const Place from{marks[i].file, marks[i].offset};
    if (reader && reader->place().segment == from.segment) {
      reader->skip_to(from.offset);
    } else {
      auto opened = files_.open(path(from.segment), OpenMode::read);
      const auto size = opened ? (*opened)->size() : opened.error();
      if (!size) {
        // A compaction may have removed the file since we looked.
        if (const auto gone = locate()) return gone;
        why = path(from.segment) + ": " + size.error().message();
        return as_damage(size.error());
      }
      file = *std::move(opened);
      reader.emplace(*file, *size, from);
    }
    const LogIndex end = i + 1 < marks.size() ? marks[i + 1].index : next(last);
    while (index < end) {
      const Place place = reader->place();
      const auto record = reader->next();
      if (!record || !*record) {
        // A compaction may have removed the segment, and the file may be in use again.
        if (const auto gone = locate()) return gone;
      }
      if (!record) {
        why = path(place.segment) + ": " + record.error().message();
        return as_damage(record.error());
      }
      if (!*record || ((*record)->is_entry() && (*record)->id.index != index)) {
        why = fmt::format("{}: byte {}: entry {} is damaged", path(place.segment), place.offset, index.value);
        return errc::corrupt_data;
      }
      if (!(*record)->is_entry()) continue;
      if (index >= first) {
        Entry entry{(*record)->id, static_cast<EntryKind>((*record)->type), Bytes((*record)->data)};
        bytes += charged_bytes(entry);
        if (bytes > bytes_max && !entries.empty()) return entries;
        entries.push_back(std::move(entry));
      }
      index = next(index);
    }
  }
  return entries;
}

}  // namespace libraft::wal
