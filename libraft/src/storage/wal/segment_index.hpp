// SegmentIndex: the appendix of a superblock that lets a start skip the records before its end.
// docs/internals/formats.md has the layout.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>

#include "storage/wal/log_state.hpp"

namespace libraft::storage::wal {

/// Together with the rest of its superblock, it has everything that a scan up to the end of the superblock would find.
struct SegmentIndex {
  std::deque<Segment> segments;   ///< ascending, without gaps; at least one
  std::uint64_t last_record = 0;  ///< its position in the last segment
  EntryMarks::Outline entries;
};

[[nodiscard]] std::string encode_index(const SegmentIndex& index);
/// Returns nullopt for anything but an index of this version.
[[nodiscard]] std::optional<SegmentIndex> decode_index(std::string_view appendix);

}  // namespace libraft::storage::wal
