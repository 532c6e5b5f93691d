// Finds all intact records in damaged log files. Changes nothing.
#pragma once

#include <libraft/export.hpp>
#include <libraft/file_system.hpp>
#include <libraft/result.hpp>
#include <libraft/storage.hpp>

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "storage/segment/record.hpp"

namespace libraft::wal {

/// A Record without the data of its command.
struct IntactRecord {
  Place place;
  std::uint64_t bytes = 0;
  std::uint64_t checksum = 0;
  std::uint64_t previous = 0;
  LogId id;
  RecordType type{};
  bool begins_write = false;

  [[nodiscard]] Place end() const { return {place.segment, place.offset + bytes}; }
};

struct IntactRecords {
  std::vector<std::uint64_t> segments;  ///< the numbers of the files that exist; ascending
  std::vector<IntactRecord> records;    ///< ascending by place
  // The data of some records, by their place.
  std::map<Place, SegmentHead> heads;
  std::map<Place, HardState> hard_states;
  std::map<Place, Configuration> configurations;
  /// True if the last record is followed by zeros or an end marker, as each write is, and by no further segment.
  bool ends_cleanly = false;
};

using IntactVisitor = std::function<std::error_code(const Place&, const Record&)>;

/// Returns true if the record proves that its segment is aligned.
[[nodiscard]] inline bool shows_alignment(const Record& record) {
  return record.type == kPaddingRecord ||
         (record.type == RecordType::segment && layout_in_head(record.data) == Layout::aligned);
}

/// Tries each position of a segment, and passes the intact records to `visit`. Ends with its first error.
[[nodiscard]] LIBRAFT_EXPORT std::error_code visit_intact_records(File& file, std::uint64_t size, std::uint64_t segment,
                                                                  const IntactVisitor& visit);

/// Refuses files of different nodes and of unknown versions. After an error, `why` names the file.
[[nodiscard]] Result<IntactRecords> find_intact_records(FileSystem& files, const std::string& folder, std::string& why);

}  // namespace libraft::wal
