// Reads the log files when a storage is opened. Changes nothing.
//
// The chain of checksums decides which records belong to the log. The first record of a segment has the checksum of the
// last record in the segment before, so a segment ends exactly there, whatever follows.
#pragma once

#include <libraft/file_system.hpp>
#include <libraft/result.hpp>
#include <libraft/types.hpp>

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/segment/manifest.hpp"
#include "storage/segment/reader.hpp"
#include "storage/segment/record.hpp"
#include "storage/wal/log_state.hpp"

namespace libraft::wal {

inline constexpr std::string_view kSegmentSuffix = ".wal";
inline constexpr std::string_view kTemporarySuffix = ".tmp";
[[nodiscard]] std::string segment_name(std::uint64_t number);
/// Returns the numbers of all segments in the folder, ascending.
[[nodiscard]] Result<std::vector<std::uint64_t>> list_segments(FileSystem& files, const std::string& folder);

struct Segment {
  std::uint64_t number = 0;
  std::uint64_t end = 0;  ///< the position after its last record
  LogIndex last_entry;    ///< the highest index of an entry in it, even if the entry was truncated
};

struct LogScan {
  LogState state;
  std::deque<Segment> segments;    ///< ascending, without gaps; at least one
  std::uint64_t file_size = 0;     ///< of the last segment
  std::uint64_t last_write = 0;    ///< where the last write begins in the last segment, or the end of a durable one
  std::uint64_t last_record = 0;   ///< its position in the last segment
  std::uint64_t checksum = 0;      ///< of the last record
  Layout layout = Layout::packed;  ///< of the last segment
  Tail tail;                       ///< behind the last record; never damaged
  /// Segments that a compaction or a repair removed, but that a crash brought back.
  std::vector<std::string> leftovers;
  std::string torn_write;  ///< a sentence about the write that was cut short; mostly empty
};

using RecordVisitor = std::function<void(const Place&, const Record&)>;

/// Returns nullopt if the folder was never formatted. After an error, `why` names the file and the position.
[[nodiscard]] Result<std::optional<LogScan>> scan_log(FileSystem& files, const std::string& folder,
                                                      const RecordVisitor& visit, std::string& why);

/// Gives the same result from the outline in `mark`, and visits only the records behind the mark. Of the others, it
/// verifies the first one of each segment and the last one. Returns nullopt if anything is missing or does not match.
[[nodiscard]] std::optional<LogScan> scan_behind_mark(FileSystem& files, const std::string& folder, const Mark& mark,
                                                      const RecordVisitor& visit);

}  // namespace libraft::wal
