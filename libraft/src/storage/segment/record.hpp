// The records of segments. docs/internals/formats.md describes their layout.
#pragma once

#include <libraft/storage/wal_storage.hpp>
#include <libraft/types.hpp>

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace libraft::storage {

/// The version of the snapshot file, and of a log file with Layout::packed. The configurations in them have versions of
/// their own.
inline constexpr std::uint64_t kFormatVersion = 2;
/// The version of a log file with Layout::aligned. Version 7 is that of the shared log.
inline constexpr std::uint64_t kAlignedFormatVersion = 8;
/// Explains why a file with another version is refused, and says what to do.
[[nodiscard]] std::string explain_version(std::uint64_t version);

/// An entry has the number of its EntryKind.
using RecordType = WalRecord::Kind;

/// How the writes of a segment follow each other. Only older releases wrote packed segments.
enum class Layout {
  packed,   ///< each begins where the one before it ends, and zeros follow the last one
  aligned,  ///< each ends with a padding record at the end of a page, and an end marker follows the last one
};

inline constexpr RecordType kPaddingRecord{68};
/// Shows that no write has reached its sector. It has no data, and is no part of the log.
inline constexpr RecordType kEndMarker{69};

/// A page is the most that a write of one byte can garble; see FileSystem::block_bytes. No reader depends on its size.
inline constexpr std::uint64_t kPageBytesMin = 4u << 10;
inline constexpr std::uint64_t kPageBytesMax = 64u << 10;
/// The smallest sector. Each one has its own end marker.
inline constexpr std::uint64_t kMarkerDistanceBytes = 512;

constexpr bool is_entry_type(RecordType type) {
  return type == RecordType::noop || type == RecordType::command || type == RecordType::configuration;
}

inline constexpr std::size_t kHeaderBytes = 40;
inline constexpr std::size_t kAlignment = 8;

/// The size of a record with `data_bytes` of data in the file.
constexpr std::uint64_t record_bytes(std::uint64_t data_bytes) {
  return kHeaderBytes + (data_bytes + kAlignment - 1) / kAlignment * kAlignment;
}

/// Returns where a write ends whose other records end at `end`.
constexpr std::uint64_t padded_end(std::uint64_t end, std::uint64_t page_bytes) {
  return (end + kHeaderBytes + page_bytes - 1) / page_bytes * page_bytes;
}

/// A place in the log.
struct Place {
  std::uint64_t segment = 0;  ///< the number of the file
  std::uint64_t offset = 0;

  friend auto operator<=>(const Place&, const Place&) = default;
};

struct Record {
  RecordType type{};
  bool begins_write = false;
  LogId id;  ///< for a segment, the index is its number
  std::string_view data;
  std::uint64_t bytes = 0;  ///< the size in the file
  std::uint64_t checksum = 0;
  std::uint64_t previous = 0;  ///< the checksum of the record before this one

  [[nodiscard]] bool is_entry() const { return is_entry_type(type); }
};

/// Returns the size of the record at `place` according to its header, or 0 if the header is damaged.
[[nodiscard]] std::uint64_t claimed_bytes(std::string_view header, const Place& place);
/// Returns true if the header at `place` is intact. It is fast enough to try each position of a file.
[[nodiscard]] bool may_begin_record(std::string_view header, const Place& place);
/// Returns the number of the segment that a file with this beginning claims to be. It verifies nothing.
[[nodiscard]] std::uint64_t claimed_segment(std::string_view header);
/// Reads the record at the start of `bytes`. Returns nullopt if it is incomplete or damaged, or if it was written for
/// another place.
[[nodiscard]] std::optional<Record> parse_record(std::string_view bytes, const Place& place);

/// Returns true if `bytes` begin with the end marker for `place`.
[[nodiscard]] bool is_end_marker(std::string_view bytes, const Place& place);
/// Extends `buffer`, which will be written at `place`, to `size` bytes with end markers. A whole page of them follows
/// each write, because a part of a page would make the system read the rest first.
void fill_unused(std::string& buffer, const Place& place, std::uint64_t size);

/// Encodes the records of one write.
class WriteEncoder {
 public:
  /// The write begins at `place`, after a record with the checksum `previous`. `buffer` must outlive this object.
  WriteEncoder(const Place& place, std::uint64_t previous, std::string& buffer)
      : place_(place), checksum_(previous), bytes_(buffer) {
    bytes_.clear();
  }

  void add(RecordType type, const LogId& id, std::string_view data);
  /// Adds the first record of a segment.
  void add_head(std::string_view data) { add(RecordType::segment, {LogIndex{place_.segment}, {}}, data); }
  /// Ends the write. Returns the data of its padding record.
  std::string_view finish(std::uint64_t page_bytes);

  [[nodiscard]] Place end() const { return {place_.segment, place_.offset + bytes_.size()}; }
  // Of the last record.
  [[nodiscard]] std::uint64_t checksum() const { return checksum_; }
  [[nodiscard]] std::uint64_t last_record() const { return last_record_; }

 private:
  Place place_;
  std::uint64_t checksum_;
  std::uint64_t last_record_ = 0;
  std::string& bytes_;
};

/// Returns the layout of the segment whose first record has this data. It begins with the version.
[[nodiscard]] Layout layout_in_head(std::string_view data);

}  // namespace libraft::storage
