#include "storage/segment/record.hpp"

#include <fmt/format.h>

#include <array>

#include "base/digest.hpp"
#include "base/little_endian.hpp"
#include "base/to_size.hpp"

namespace libraft::storage {
namespace {

using base::get_number;
using base::put_number;

constexpr char kBeginsWrite = 1;
/// From this size on, zeroing the space for the data costs more than extending the buffer three times.
constexpr std::size_t kAppendedBytesMin = 1024;

// The layout of the header.
constexpr std::size_t kPreviousAt = 8;
constexpr std::size_t kLengthAt = 16;
constexpr std::size_t kTypeAt = 20;
constexpr std::size_t kFlagsAt = 21;
constexpr std::size_t kHeaderChecksumAt = 22;
constexpr std::size_t kTermAt = 24;
constexpr std::size_t kIndexAt = 32;

/// Moves a field to its position in the word that begins with the length.
constexpr std::uint64_t field(std::size_t field_at, std::uint64_t value) {
  return value << (8 * (field_at - kLengthAt));
}

/// The checksums depend on the place. A record that was written elsewhere, or a copy of a record inside a command, is
/// therefore never taken for a record.
std::uint64_t seed_of(const Place& place) {
  return (place.segment << 32) ^ place.offset;
}

std::uint64_t checksum_of(std::string_view record, const Place& place) {
  return base::digest64(record.substr(kPreviousAt), seed_of(place));
}

/// Returns the header checksum of a header in which both checksums are still zero.
std::uint64_t checksum_of_blank(std::string_view header, const Place& place) {
  return base::digest64(header, seed_of(place)) & 0xffff;
}

/// Shows that the length is right before the whole record is read.
std::uint64_t header_checksum_of(std::string_view record, const Place& place) {
  std::array<char, kHeaderBytes> header{};
  record.copy(header.data() + kPreviousAt, kHeaderBytes - kPreviousAt, kPreviousAt);
  put_number(header.data() + kHeaderChecksumAt, 0, 2);
  return checksum_of_blank({header.data(), header.size()}, place);
}

}  // namespace

std::string explain_version(std::uint64_t version) {
  if (version > kFormatVersion) {
    return fmt::format("a newer release of libraft wrote this file in format {}. Use that release again", version);
  }
  return fmt::format(
      "an older release of libraft wrote this file in format {}, which this release cannot read. Use the older release "
      "again, or start the whole cluster with new folders and without its data",
      version);
}

std::uint64_t claimed_bytes(std::string_view header, const Place& place) {
  if (header.size() < kHeaderBytes) return 0;
  if (get_number(header, kHeaderChecksumAt, 2) != header_checksum_of(header, place)) return 0;
  return record_bytes(get_number(header, kLengthAt, 4));
}

bool may_begin_record(std::string_view header, const Place& place) {
  if (header.size() < kHeaderBytes || header[kTypeAt] == 0) return false;
  return (header[kFlagsAt] == 0 || header[kFlagsAt] == kBeginsWrite) && claimed_bytes(header, place) != 0;
}

std::uint64_t claimed_segment(std::string_view header) {
  return header.size() < kHeaderBytes ? 0 : get_number(header, kIndexAt);
}

std::optional<Record> parse_record(std::string_view bytes, const Place& place) {
  Record record;
  record.bytes = claimed_bytes(bytes, place);
  if (record.bytes == 0 || record.bytes > bytes.size()) return std::nullopt;
  bytes = bytes.substr(0, base::to_size(record.bytes));
  record.checksum = get_number(bytes, 0);
  if (checksum_of(bytes, place) != record.checksum) return std::nullopt;
  record.previous = get_number(bytes, kPreviousAt);
  record.type = static_cast<RecordType>(bytes[kTypeAt]);
  record.begins_write = bytes[kFlagsAt] == kBeginsWrite;
  record.id = {LogIndex{get_number(bytes, kIndexAt)}, Term{get_number(bytes, kTermAt)}};
  record.data = bytes.substr(kHeaderBytes, base::to_size(get_number(bytes, kLengthAt, 4)));
  return record;
}

bool is_end_marker(std::string_view bytes, const Place& place) {
  return bytes.size() >= kHeaderBytes && static_cast<RecordType>(bytes[kTypeAt]) == kEndMarker &&
         parse_record(bytes.substr(0, kHeaderBytes), place).has_value();
}

void fill_unused(std::string& buffer, const Place& place, std::uint64_t size) {
  std::size_t at = buffer.size();
  buffer.resize(base::to_size(size), '\0');
  for (; at + kHeaderBytes <= size; at += kMarkerDistanceBytes) {
    const std::string_view marker(buffer.data() + at, kHeaderBytes);
    const Place here{place.segment, place.offset + at};
    const std::uint64_t fields = field(kTypeAt, static_cast<std::uint8_t>(kEndMarker));
    put_number(&buffer[at + kLengthAt], fields);
    put_number(&buffer[at + kLengthAt], fields | field(kHeaderChecksumAt, checksum_of_blank(marker, here)));
    put_number(&buffer[at], checksum_of(marker, here));
  }
}

std::string_view WriteEncoder::finish(std::uint64_t page_bytes) {
  static constexpr std::array<char, kPageBytesMax> kZeros{};
  const std::uint64_t bytes = padded_end(end().offset, page_bytes) - end().offset - kHeaderBytes;
  const std::string_view data(kZeros.data(), base::to_size(bytes));
  add(kPaddingRecord, {}, data);
  return data;
}

/// Writes the header in whole words. A processor stalls if it reads a word that it has just written in parts.
void WriteEncoder::add(RecordType type, const LogId& id, std::string_view data) {
  const std::size_t at = bytes_.size();
  const Place place{place_.segment, place_.offset + at};
  const std::size_t size = base::to_size(at + record_bytes(data.size()));
  if (data.size() >= kAppendedBytesMin) {
    bytes_.append(kHeaderBytes, '\0').append(data).resize(size, '\0');
  } else {
    bytes_.resize(size, '\0');
    data.copy(bytes_.data() + at + kHeaderBytes, data.size());
  }
  char* const record = bytes_.data() + at;
  const std::uint64_t fields = field(kLengthAt, data.size()) | field(kTypeAt, static_cast<std::uint8_t>(type)) |
                               field(kFlagsAt, at == 0 ? std::uint8_t{kBeginsWrite} : 0u);
  put_number(record + kPreviousAt, checksum_);
  put_number(record + kLengthAt, fields);
  put_number(record + kTermAt, id.term.value);
  put_number(record + kIndexAt, id.index.value);
  put_number(record + kLengthAt, fields | field(kHeaderChecksumAt, checksum_of_blank({record, kHeaderBytes}, place)));
  checksum_ = checksum_of(std::string_view(bytes_).substr(at), place);
  put_number(record, checksum_);
  last_record_ = place.offset;
}

Layout layout_in_head(std::string_view data) {
  return data.size() >= 8 && get_number(data, 0) >= kAlignedFormatVersion ? Layout::aligned : Layout::packed;
}

}  // namespace libraft::storage
