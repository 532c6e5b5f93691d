#include "storage/segment/reader.hpp"

#include "base/to_size.hpp"

#include <algorithm>
#include <span>

namespace libraft::storage {

/// Returns the bytes at place(), or fewer at the end of the file.
Result<std::string_view> SegmentReader::peek(std::uint64_t bytes) {
  bytes = std::min(bytes, size_ - std::min(size_, place_.offset));
  if (bytes == 0) return std::string_view{};
  const std::uint64_t skip = place_.offset - buffer_at_;
  if (skip + bytes > buffer_.size()) {
    buffer_.erase(0, base::to_size(std::min<std::uint64_t>(skip, buffer_.size())));
    buffer_at_ = place_.offset;
    const std::size_t had = buffer_.size();
    buffer_.resize(base::to_size(std::min(std::max(bytes, block_bytes_), size_ - place_.offset)));
    const auto got = file_->read_at(buffer_at_ + had, std::span<char>(buffer_).subspan(had));
    if (!got) return got.error();
    buffer_.resize(had + *got);
    return std::string_view(buffer_).substr(0, base::to_size(bytes));
  }
  return std::string_view(buffer_).substr(base::to_size(skip), base::to_size(bytes));
}

Result<Record> SegmentReader::next() {
  const auto header = peek(kHeaderBytes);
  if (!header) return header.error();
  const std::uint64_t claimed = claimed_bytes(*header, place_);
  if (claimed == 0 || claimed > size_ - place_.offset) return errc::corrupt_data;
  const auto bytes = peek(claimed);
  if (!bytes) return bytes.error();
  const auto record = parse_record(*bytes, place_);
  if (!record || record->type == kEndMarker) return errc::corrupt_data;
  place_.offset += record->bytes;
  return *record;
}

Result<bool> SegmentReader::skip_damage() {
  for (place_.offset += kAlignment;; place_.offset += kAlignment) {
    const auto header = peek(kHeaderBytes);
    if (!header) return header.error();
    if (header->size() < kHeaderBytes) return false;
    if (may_begin_record(*header, place_)) return true;
  }
}

namespace {

/// Replaces the end markers in `block`, which was read at `place`, with zeros.
void clear_markers(std::string& block, const Place& place) {
  const std::uint64_t first = (kMarkerDistanceBytes - place.offset % kMarkerDistanceBytes) % kMarkerDistanceBytes;
  for (std::size_t i = base::to_size(first); i < block.size(); i += kMarkerDistanceBytes) {
    if (!is_end_marker(std::string_view(block).substr(i), {place.segment, place.offset + i})) continue;
    block.replace(i, kHeaderBytes, kHeaderBytes, '\0');
  }
}

/// Compares the bytes with themselves, shifted by one, which is far faster than a loop over a preallocated segment.
bool is_all_zeros(std::string_view bytes) {
  return bytes.empty() || (bytes.front() == '\0' && bytes.substr(1) == bytes.substr(0, bytes.size() - 1));
}

/// Judges the bytes behind the last intact record as if zeros followed each write.
Result<Tail> search_tail(InputFile& file, const Place& from) {
  Tail tail{Tail::Kind::unused, 0, from.offset};
  std::string block;
  SegmentReader records(file, from);
  for (std::uint64_t at = from.offset; at < file.size; at += kBlockBytes) {
    // Blocks overlap by a header, so that each header lies in one of them.
    block.resize(base::to_size(std::min(kBlockBytes + kHeaderBytes, file.size - at)));
    const auto got = file.read_at(at, block);
    if (!got) return got.error();
    block.resize(*got);
    clear_markers(block, {from.segment, at});
    if (is_all_zeros(block)) continue;
    const std::size_t last = block.find_last_not_of('\0');
    if (at == from.offset && block.find_first_not_of('\0') < kHeaderBytes) tail.kind = Tail::Kind::torn;
    tail.bytes = at + last + 1 - from.offset;
    for (std::size_t i = 0; i <= last && i < kBlockBytes; i += kAlignment) {
      if (!may_begin_record(std::string_view(block).substr(i), {from.segment, at + i})) continue;
      if (at + i < records.place().offset) continue;  // within the record before
      records.skip_to(at + i);
      const auto record = records.next();
      if (record.error() == errc::corrupt_data) continue;
      if (!record) return record.error();
      tail.kind = record->begins_write ? Tail::Kind::damaged : Tail::Kind::torn;
      if (tail.kind == Tail::Kind::damaged) return tail;
    }
  }
  return tail;
}

/// Returns true if a sector of the broken record at `place` still has its end marker. No damage can restore a marker.
Result<bool> was_never_written(InputFile& file, const Place& place) {
  std::string header(kHeaderBytes, '\0');
  if (const auto got = file.read_at(place.offset, header); !got) return got.error();
  const std::uint64_t bytes = may_begin_record(header, place) ? claimed_bytes(header, place) : kHeaderBytes;
  const std::uint64_t first = (place.offset + kMarkerDistanceBytes - 1) / kMarkerDistanceBytes * kMarkerDistanceBytes;
  for (std::uint64_t at = first; at < std::min(place.offset + bytes, file.size); at += kMarkerDistanceBytes) {
    const auto has_marker = is_clean_end(file, {place.segment, at}, Layout::aligned);
    if (!has_marker || *has_marker) return has_marker;
  }
  return false;
}

}  // namespace

Result<Tail> examine_tail(InputFile& file, const Place& from, Layout layout) {
  if (layout == Layout::packed) return search_tail(file, from);
  SegmentReader reader(file, from);
  std::error_code error;
  while (!error) error = reader.next().error();
  if (error != errc::corrupt_data) return error;
  auto tail = search_tail(file, reader.place());
  if (!tail || tail->kind == Tail::Kind::damaged) return tail;
  const auto is_unwritten = was_never_written(file, reader.place());
  if (!is_unwritten) return is_unwritten.error();
  if (*is_unwritten && reader.place() == from && tail->kind == Tail::Kind::unused) return Tail{{}, 0, from.offset};
  // Zeros are no clean end here. A page that damage has zeroed can have held a whole write.
  tail->kind = *is_unwritten ? Tail::Kind::unfinished : Tail::Kind::torn;
  tail->bytes = std::max<std::uint64_t>(tail->bytes + tail->broken_at - from.offset, kHeaderBytes);
  return tail;
}

Result<std::uint64_t> end_of_writes(InputFile& file, const Place& from) {
  SegmentReader reader(file, from);
  for (std::uint64_t end = from.offset;;) {
    const auto record = reader.next();
    if (record.error() == errc::corrupt_data) return end;
    if (!record) return record.error();
    if (record->type == kPaddingRecord) end = reader.place().offset;
  }
}

Result<bool> is_clean_end(InputFile& file, const Place& end, Layout layout) {
  std::string after(kHeaderBytes, '\0');
  const auto got = file.read_at(end.offset, after);
  if (!got) return got.error();
  if (*got != after.size()) return false;
  return layout == Layout::aligned ? is_end_marker(after, end) : after.find_first_not_of('\0') == std::string::npos;
}

}  // namespace libraft::storage
