#include "storage/wal/segment_reader.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <span>

namespace libraft::wal {

/// Returns the bytes at place(), or fewer at the end of the file.
Result<std::string_view> SegmentReader::peek(std::uint64_t bytes) {
  bytes = std::min(bytes, size_ - std::min(size_, place_.offset));
  if (bytes == 0) return std::string_view{};
  const std::uint64_t skip = place_.offset - buffer_at_;
  if (skip + bytes > buffer_.size()) {
    buffer_.erase(0, std::min<std::uint64_t>(skip, buffer_.size()));
    buffer_at_ = place_.offset;
    const std::size_t had = buffer_.size();
    buffer_.resize(std::min(std::max(bytes, block_bytes_), size_ - place_.offset));
    const auto got = file_->read_at(buffer_at_ + had, std::span<char>(buffer_).subspan(had));
    if (!got) return got.error();
    buffer_.resize(had + *got);
    return std::string_view(buffer_).substr(0, bytes);
  }
  return std::string_view(buffer_).substr(skip, bytes);
}

Result<std::optional<Record>> SegmentReader::next() {
  const auto header = peek(kHeaderBytes);
  if (!header) return header.error();
  const std::uint64_t claimed = claimed_bytes(*header, place_);
  if (claimed == 0 || claimed > size_ - place_.offset) return std::optional<Record>{};
  const auto bytes = peek(claimed);
  if (!bytes) return bytes.error();
  auto record = parse_record(*bytes, place_);
  if (record) place_.offset += record->bytes;
  return record;
}

Result<bool> SegmentReader::skip_damage() {
  for (place_.offset += kAlignment;; place_.offset += kAlignment) {
    const auto header = peek(kHeaderBytes);
    if (!header) return header.error();
    if (header->size() < kHeaderBytes) return false;
    if (may_begin_record(*header, place_)) return true;
  }
}

Result<Tail> examine_tail(File& file, std::uint64_t size, const Place& from) {
  Tail tail;
  std::string block;
  SegmentReader records(file, size, from);
  for (std::uint64_t at = from.offset; at < size; at += kBlockBytes) {
    // Blocks overlap by a header, so that each header lies in one of them.
    block.resize(std::min(kBlockBytes + kHeaderBytes, size - at));
    const auto got = file.read_at(at, block);
    if (!got) return got.error();
    block.resize(*got);
    const std::size_t last = block.find_last_not_of('\0');
    if (last == std::string::npos) continue;
    if (at == from.offset && block.find_first_not_of('\0') < kHeaderBytes) tail.kind = Tail::Kind::torn;
    tail.bytes = at + last + 1 - from.offset;
    for (std::size_t i = 0; i <= last && i < kBlockBytes; i += kAlignment) {
      if (!may_begin_record(std::string_view(block).substr(i), {from.segment, at + i})) continue;
      if (at + i < records.place().offset) continue;  // within the record before
      records.skip_to(at + i);
      const auto record = records.next();
      if (!record) return record.error();
      if (!*record) continue;
      tail.kind = (*record)->begins_write ? Tail::Kind::damaged : Tail::Kind::torn;
      if (tail.kind == Tail::Kind::damaged) return tail;
    }
  }
  return tail;
}

}  // namespace libraft::wal
