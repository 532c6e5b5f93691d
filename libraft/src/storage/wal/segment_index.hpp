// LogOutline: the appendix of a mark that lets a start skip the records before the mark. docs/formats.md has its
// layout.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>

#include "storage/entry_marks.hpp"
#include "storage/wal/log_scan.hpp"

namespace libraft::wal {

/// Together with the rest of its mark, it has everything that a scan up to the end of the mark would find.
struct LogOutline {
  std::deque<Segment> segments;   ///< ascending, without gaps; at least one
  std::uint64_t last_record = 0;  ///< its position in the last segment
  storage::EntryMarks::Outline entries;
};

[[nodiscard]] std::string encode_outline(const LogOutline& outline);
/// Returns nullopt for anything but an outline of this version.
[[nodiscard]] std::optional<LogOutline> decode_outline(std::string_view appendix);

}  // namespace libraft::wal
