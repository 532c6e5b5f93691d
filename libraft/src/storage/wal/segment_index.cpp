#include "storage/wal/segment_index.hpp"

namespace libraft::storage::wal {
namespace {

constexpr std::uint64_t kIndexVersion = 1;

}  // namespace

std::string encode_index(const SegmentIndex& index) {
  std::string bytes;
  VarintWriter out(bytes);
  out.put(kIndexVersion, index.last_record, index.segments.front().number, index.segments.size());
  for (const Segment& segment : index.segments) out.put(segment.end, segment.last_entry.value);
  out.put(index.entries.marks.size());
  for (const EntryMarks::Mark& mark : index.entries.marks) out.put(mark.index.value, mark.file, mark.offset);
  out.put(index.entries.breaks.size());
  for (const LogIndex entry : index.entries.breaks) out.put(entry.value);
  return bytes;
}

std::optional<SegmentIndex> decode_index(std::string_view appendix) {
  VarintReader in(appendix);
  if (in.number() != kIndexVersion) return std::nullopt;
  SegmentIndex index{{}, in.number(), {}};
  std::uint64_t number = in.number();
  in.list([&] { index.segments.push_back({number++, in.number(), LogIndex{in.number()}}); });
  EntryMarks::Outline& entries = index.entries;
  in.list([&] {
    const EntryMarks::Mark mark{LogIndex{in.number()}, in.number(), in.number()};
    if (!entries.marks.empty() && mark.index <= entries.marks.back().index) in.fail();
    entries.marks.push_back(mark);
  });
  in.list([&] {
    const LogIndex entry{in.number()};
    if (entries.marks.empty() || (!entries.breaks.empty() && entry <= entries.breaks.back())) in.fail();
    entries.breaks.push_back(entry);
  });
  if (!in.is_valid() || !in.is_at_end() || index.segments.empty()) return std::nullopt;
  return index;
}

}  // namespace libraft::storage::wal
