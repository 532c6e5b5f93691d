#include "storage/segment/scan.hpp"

#include <fmt/format.h>

namespace libraft::storage {

Fault Scan::scan_segments(Place from, std::uint64_t last) {
  for (;; from = {from.segment + 1, 0}) {
    auto file = directory_.open_segment(from.segment);
    if (!file) return file.fault();
    if (from.offset == 0) {
      SegmentReader head(*file, from, 0);
      const auto record = head.next();
      if (record && scanned_.end == Place{}) scanned_.checksum = record->previous;  // older segments are gone
      if (record) scanned_.layout = layout_in_head(record->data);
      if (Fault fault = take(from, record)) return fault;
    }
    if (from.segment >= last) return scan_last_segment(*file, from);
    if (Fault fault = scan_full_segment(*file)) return fault;
  }
}

Outcome<std::uint64_t> Scan::checksum_before(std::uint64_t segment) const {
  auto file = directory_.open_segment(segment);
  if (!file) return file.fault();
  const auto head = SegmentReader(*file, {segment, 0}, 0).next();
  if (head) return head->previous;
  if (head.error() != errc::corrupt_data) return directory_.unreadable({segment, 0}, head.error());
  return directory_.at({segment, 0}, {errc::corrupt_data, "the first record is damaged"});
}

Fault Scan::scan_full_segment(InputFile& file) {
  const auto end_checksum = checksum_before(scanned_.end.segment + 1);
  if (!end_checksum) return end_checksum.fault();
  const auto is_skipped = skip(file, *end_checksum);
  if (!is_skipped) return is_skipped.fault();
  if (*is_skipped) scanned_.checksum = *end_checksum;
  for (SegmentReader reader(file, scanned_.end); scanned_.checksum != *end_checksum;) {
    const Place place = reader.place();
    if (Fault fault = take(place, reader.next())) return fault;
  }
  return {};
}

/// In an aligned segment, the first write was durable before the file got its name. So damage in it is never a torn
/// write: end_of_writes() then returns a position that the scan has passed, and the scan runs into the damage.
Fault Scan::scan_last_segment(InputFile& file, const Place& from) {
  const bool is_aligned = scanned_.layout == Layout::aligned;
  const auto end = is_aligned ? end_of_writes(file, from) : std::uint64_t{0};
  if (!end) return directory_.unreadable(from, end.error());
  for (SegmentReader reader(file, scanned_.end); reader.place().offset != *end;) {
    const Place place = reader.place();
    const auto record = reader.next();
    if (!is_aligned && record.error() == errc::corrupt_data) break;
    if (Fault fault = take(place, record)) return fault;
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

Fault Scan::take(const Place& place, const Result<Record>& record) {
  if (!record) return directory_.unreadable(place, record.error());
  if (record->previous != scanned_.checksum) {
    return directory_.at(place, {errc::corrupt_data, "the record does not follow the one before it. A write was lost"});
  }
  if (Fault fault = apply(place, *record)) return directory_.at(place, fault);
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

Fault unknown_type(const Record& record) {
  return {errc::unsupported_version,
          fmt::format("the record has the unknown type {}. A newer release of libraft wrote this file",
                      static_cast<int>(record.type))};
}

}  // namespace libraft::storage
