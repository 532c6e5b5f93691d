// SegmentReader: reads the records of a segment, and distinguishes a torn write from other damage.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "storage/segment/directory.hpp"

namespace libraft::storage {

/// By default, a reader fetches at least this many bytes at once.
inline constexpr std::uint64_t kBlockBytes = 256u << 10;

class SegmentReader {
 public:
  /// Reads the records from `from` on. The file must outlive this object. To read a single record, pass 0 for
  /// `block_bytes`.
  SegmentReader(InputFile& file, const Place& from, std::uint64_t block_bytes = kBlockBytes)
      : file_(&file), size_(file.size), block_bytes_(block_bytes), place_(from), buffer_at_(from.offset) {}

  /// Returns the next record, which is valid until the next call. Returns errc::corrupt_data if there is no intact
  /// record at place(), and for no other reason. An end marker is no record.
  [[nodiscard]] Result<Record> next();
  /// The place of the next record.
  [[nodiscard]] const Place& place() const { return place_; }
  /// Skips the records before `offset`.
  void skip_to(std::uint64_t offset) { place_.offset = offset; }
  /// Skips damaged bytes, up to the next place where a record may begin. Returns false at the end of the file.
  [[nodiscard]] Result<bool> skip_damage();

 private:
  [[nodiscard]] Result<std::string_view> peek(std::uint64_t bytes);

  InputFile* file_;
  std::uint64_t size_;
  std::uint64_t block_bytes_;
  Place place_;
  std::string buffer_;
  std::uint64_t buffer_at_;  // the position of the buffer in the file
};

/// The bytes behind the last record of the log.
struct Tail {
  enum class Kind {
    unused,      ///< no write had begun; remains of an older segment can follow, because files are used again
    unfinished,  ///< parts of a write that never reached one of its sectors, so it was not acknowledged
    torn,        ///< parts of the last write, which a crash cut short, or which were damaged later
    damaged,     ///< another write begins there, so the bytes before it were durable once
  };
  Kind kind = Kind::unused;
  std::uint64_t bytes = 0;  ///< what a start must remove, up to the last byte that is not zero
  /// Behind the last intact record. Only in an aligned segment can that be a part of the tail.
  std::uint64_t broken_at = 0;
};

/// A write begins only after the one before it was synced. So if no intact write begins in the tail, a crash can have
/// caused it.
[[nodiscard]] Result<Tail> examine_tail(InputFile& file, const Place& from, Layout layout);

/// Returns the end of the last complete write of an aligned segment. A write begins at `from`. The intact records of an
/// incomplete write cannot stay, because the next write would share their last page.
[[nodiscard]] Result<std::uint64_t> end_of_writes(InputFile& file, const Place& from);

/// Returns true if the bytes at `end` are those that follow the last write of a segment.
[[nodiscard]] Result<bool> is_clean_end(InputFile& file, const Place& end, Layout layout);

}  // namespace libraft::storage
