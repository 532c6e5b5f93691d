#include "storage/segment/scrub.hpp"

#include "storage/segment/reader.hpp"

namespace libraft::storage {

Expected<bool> SegmentScrub::step(const Directory& directory, const Ends& ends, ScrubBudget& budget) {
  const std::vector<Place> segments = ends();
  if (end_ == Place{}) end_ = segments.back();
  for (const Place& segment : segments) {
    const Place begin{segment.segment, 0};
    const Place end = std::min(segment, end_);
    if (std::max(next_, begin) >= end) continue;
    if (budget.left() == 0) return false;
    next_ = std::max(next_, begin);
    if (next_ == begin && (chain_ == Chain::within_segments || segment == segments.front())) checksum_.reset();
    if (const auto verified = verify(directory, end.offset, budget); !verified.has_value()) {
      // The segment may have been removed since we looked, and its file may be in use again.
      if (is_too_many_files(error_of(verified)) || ends().front().segment > begin.segment) return false;
      next_ = {begin.segment + 1, 0};
      checksum_.reset();
      return std::unexpected(verified.error());
    }
    if (next_ < end) return false;
  }
  return true;
}

Expected<> SegmentScrub::verify(const Directory& directory, std::uint64_t end, ScrubBudget& budget) {
  auto file = directory.open_segment(next_.segment, Access::device);
  LIBRAFT_TRY(file);
  file->size = end;
  for (SegmentReader reader(*file, next_); next_.offset < end && budget.left() > 0; next_ = reader.place()) {
    const auto record = reader.next();
    if (!record) return directory.unreadable(next_, record.error());
    if (checksum_ && record->previous != *checksum_) return directory.unreadable(next_, errc::corrupt_data);
    checksum_ = record->checksum;
    budget.used += record->bytes;
  }
  return {};
}

Expected<SnapshotFile> open_to_scrub(const Directory& directory, std::string_view name, const Identity& identity) {
  auto file = open_snapshot(directory, name, identity, Access::device);
  if (error_of(file) != errc::identity_mismatch && error_of(file) != errc::unsupported_version) return file;
  return failed(errc::corrupt_data, reason_of(file));
}

}  // namespace libraft::storage
