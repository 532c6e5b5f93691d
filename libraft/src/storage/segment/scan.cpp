#include "storage/segment/scan.hpp"

#include <fmt/format.h>

namespace libraft::storage {

Expected<> Scan::scan_segments(Place from, std::uint64_t last) {
  for (;; from = {from.segment + 1, 0}) {
    auto file = directory_.open_segment(from.segment);
    LIBRAFT_TRY(file);
    if (from.offset == 0) {
      SegmentReader head(*file, from, 0);
      const auto record = head.next();
      if (record && scanned_.end == Place{}) scanned_.checksum = record->previous;  // older segments are gone
      if (record) scanned_.layout = layout_in_head(record->data);
      LIBRAFT_TRY(take(from, record));
    }
    if (from.segment >= last) return scan_last_segment(*file, from);
    LIBRAFT_TRY(scan_full_segment(*file));
  }
}

Expected<std::uint64_t> Scan::checksum_before(std::uint64_t segment) const {
  auto file = directory_.open_segment(segment);
  LIBRAFT_TRY(file);
  const auto head = SegmentReader(*file, {segment, 0}, 0).next();
  if (head) return head->previous;
  if (head.error() != errc::corrupt_data) return directory_.unreadable({segment, 0}, head.error());
  return directory_.at({segment, 0}, {errc::corrupt_data, "the first record is damaged"});
}

Expected<> Scan::scan_full_segment(InputFile& file) {
  const auto end_checksum = checksum_before(scanned_.end.segment + 1);
  LIBRAFT_TRY(end_checksum);
  const auto is_skipped = skip(file, *end_checksum);
  LIBRAFT_TRY(is_skipped);
  if (*is_skipped) scanned_.checksum = *end_checksum;
  for (SegmentReader reader(file, scanned_.end); scanned_.checksum != *end_checksum;) {
    const Place place = reader.place();
    LIBRAFT_TRY(take(place, reader.next()));
  }
  return {};
}

/// In an aligned segment, the first write was durable before the file got its name. So damage in it is never a torn
/// write: end_of_writes() then returns a position that the scan has passed, and the scan runs into the damage.
Expected<> Scan::scan_last_segment(InputFile& file, const Place& from) {
  const bool is_aligned = scanned_.layout == Layout::aligned;
  const auto end = is_aligned ? end_of_writes(file, from) : std::uint64_t{0};
  if (!end) return directory_.unreadable(from, end.error());
  for (SegmentReader reader(file, scanned_.end); reader.place().offset != *end;) {
    const Place place = reader.place();
    const auto record = reader.next();
    if (!is_aligned && record.error() == errc::corrupt_data) break;
    LIBRAFT_TRY(take(place, record));
  }
  const auto tail = examine_tail(file, scanned_.end, scanned_.layout);
  if (!tail) return directory_.unreadable(scanned_.end, tail.error());
  if (tail->kind == Tail::Kind::damaged) {
    return directory_.unreadable({from.segment, tail->broken_at}, errc::corrupt_data);
  }
  scanned_.file_size = file.size;
  scanned_.tail = *tail;
  if (tail->kind == Tail::Kind::unused) return {};
  scanned_.remarks = fmt::format(
      "{}: byte {}: the last write is incomplete and does not count ({} bytes). A crash during a write causes this. If "
      "this process did not crash, its disk has damaged the file.",
      directory_.segment_path(from.segment), scanned_.end.offset, tail->bytes);
  return {};
}

Expected<> Scan::take(const Place& place, const Result<Record>& record) {
  if (!record) return directory_.unreadable(place, record.error());
  if (record->previous != scanned_.checksum) {
    return directory_.at(place, {errc::corrupt_data, "the record does not follow the one before it. A write was lost"});
  }
  if (const auto applied = apply(place, *record); !applied.has_value()) return directory_.at(place, applied.error());
  scanned_.end = {place.segment, place.offset + record->bytes};
  scanned_.checksum = record->checksum;
  scanned_.last_record = place.offset;
  if (record->begins_write) scanned_.unsure_from = place.offset;
  if (superblock_ != nullptr && scanned_.end == superblock_->end && scanned_.checksum == superblock_->checksum) {
    scanned_.meets_superblock = true;
    scanned_.unsure_from = scanned_.end.offset;  // the superblock describes only durable records
  }
  return {};
}

std::unexpected<Failure> unknown_type(const Record& record) {
  return failed(errc::unsupported_version,
                fmt::format("the record has the unknown type {}. A newer release of libraft wrote this file",
                            static_cast<int>(record.type)));
}

}  // namespace libraft::storage
