#include "storage/wal/segment_index.hpp"

#include "storage/varint.hpp"

namespace libraft::wal {
namespace {

constexpr std::uint64_t kOutlineVersion = 1;

}  // namespace

std::string encode_outline(const LogOutline& outline) {
  std::string bytes;
  const auto put = [&bytes](std::uint64_t number) { storage::put_varint(bytes, number); };
  put(kOutlineVersion);
  put(outline.last_record);
  put(outline.segments.front().number);
  put(outline.segments.size());
  for (const Segment& segment : outline.segments) {
    put(segment.end);
    put(segment.last_entry.value);
  }
  put(outline.entries.marks.size());
  for (const storage::EntryMarks::Mark& mark : outline.entries.marks) {
    put(mark.index.value);
    put(mark.file);
    put(mark.offset);
  }
  put(outline.entries.breaks.size());
  for (const LogIndex index : outline.entries.breaks) put(index.value);
  return bytes;
}

std::optional<LogOutline> decode_outline(std::string_view appendix) {
  bool is_valid = true;
  const auto number = [&] {
    std::uint64_t value = 0;
    is_valid = is_valid && storage::take_varint(appendix, value);
    return value;
  };
  if (number() != kOutlineVersion) return std::nullopt;
  LogOutline outline;
  outline.last_record = number();
  const std::uint64_t first = number();
  for (std::uint64_t count = number(); count > 0 && is_valid; --count) {
    outline.segments.push_back({first + outline.segments.size(), number(), LogIndex{number()}});
  }
  auto& [marks, breaks] = outline.entries;
  for (std::uint64_t count = number(); count > 0 && is_valid; --count) {
    const storage::EntryMarks::Mark mark{LogIndex{number()}, number(), number()};
    if (!marks.empty() && mark.index <= marks.back().index) return std::nullopt;
    marks.push_back(mark);
  }
  for (std::uint64_t count = number(); count > 0 && is_valid; --count) {
    const LogIndex index{number()};
    if (marks.empty() || (!breaks.empty() && index <= breaks.back())) return std::nullopt;
    breaks.push_back(index);
  }
  if (!is_valid || !appendix.empty() || outline.segments.empty()) return std::nullopt;
  return outline;
}

}  // namespace libraft::wal
