// Scan: reads the segments of a log when it is opened. Changes nothing.
//
// The chain of checksums decides which records belong to the log. The first record of a segment has the checksum of the
// last record in the segment before, so a segment ends exactly there, whatever follows.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "storage/segment/directory.hpp"
#include "storage/segment/reader.hpp"
#include "storage/segment/superblock.hpp"

namespace libraft::storage {

/// What a writer needs to continue a log.
struct ScannedLog {
  Place end;                           ///< behind the last record; zero if there is no segment
  std::uint64_t checksum = 0;          ///< of the last record
  std::uint64_t last_record = 0;       ///< its position in the last segment
  std::uint64_t unsure_from = 0;       ///< the records from here to `end` may be only in the cache of the system
  std::uint64_t file_size = 0;         ///< of the last segment
  Layout layout = Layout::packed;      ///< of the last segment
  Tail tail;                           ///< behind the last record; never damaged
  bool meets_superblock = false;       ///< the log has the record with which it ended when the superblock was written
  std::vector<std::string> leftovers;  ///< the names of files that a crash has left or brought back
  std::string remarks;                 ///< sentences about a torn write and about the superblock; mostly empty
};

/// The base of the two recoveries. It verifies the frames and their order, and they interpret the data.
class Scan {
 public:
  virtual ~Scan() = default;

 protected:
  /// `superblock` may be null. All arguments must outlive this object.
  Scan(const Directory& directory, const Superblock* superblock, ScannedLog& result)
      : directory_(directory), superblock_(superblock), scanned_(result) {}

  /// Reads from `from` to the end of the segment `last`. Within a segment, `result` must describe the log up to `from`.
  [[nodiscard]] Expected<> scan_segments(Place from, std::uint64_t last);

  /// Interprets the next record. The scan adds the file and the position to the sentence of an error.
  [[nodiscard]] virtual Expected<> apply(const Place& place, const Record& record) = 0;
  /// May take a segment that is not the last one from elsewhere, after its first record. Returns true if it has.
  [[nodiscard]] virtual Expected<bool> skip(InputFile& /*segment*/, std::uint64_t /*end_checksum*/) { return false; }

  const Directory& directory_;
  const Superblock* const superblock_;

 private:
  [[nodiscard]] Expected<std::uint64_t> checksum_before(std::uint64_t segment) const;
  [[nodiscard]] Expected<> scan_full_segment(InputFile& file);
  [[nodiscard]] Expected<> scan_last_segment(InputFile& file, const Place& from);
  [[nodiscard]] Expected<> take(const Place& place, const Result<Record>& record);

  ScannedLog& scanned_;
};

/// Refuses an intact record whose type this release does not know.
[[nodiscard]] std::unexpected<Failure> unknown_type(const Record& record);

}  // namespace libraft::storage
