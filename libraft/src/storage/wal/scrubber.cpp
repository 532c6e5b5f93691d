#include "storage/wal/scrubber.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "storage/segment/fault.hpp"
#include "storage/segment/reader.hpp"
#include "storage/wal/device_file.hpp"

namespace libraft::wal {

Result<Scrubbed> Scrubber::step(std::size_t bytes, std::string& why) {
  Budget budget{std::max<std::uint64_t>(bytes, 1)};
  auto is_complete = verify_log(budget, why);
  if (is_complete && *is_complete) is_complete = verify_snapshot(budget, why);
  if (is_complete ? !*is_complete : is_too_many_files(is_complete.error())) return Scrubbed{budget.used, false};
  pass_ = {};
  if (!is_complete) return as_damage(is_complete.error());
  return Scrubbed{budget.used + folder_.marks.verify(), true};
}

// --- The log -------------------------------------------------------------------------------------------------------

Result<bool> Scrubber::verify_log(Budget& budget, std::string& why) {
  const std::deque<Segment> segments = log_.segments();
  if (pass_.end == Place{}) pass_.end = {segments.back().number, segments.back().end};
  for (const Segment& segment : segments) {
    const Place end = std::min(Place{segment.number, segment.end}, pass_.end);
    if (end.segment != segment.number || pass_.next >= end) continue;
    if (budget.left() == 0) return false;
    if (pass_.next.segment != segment.number) {
      if (segment.number == segments.front().number) pass_.checksum.reset();
      pass_.next = {segment.number, 0};
    }
    std::string what;
    if (const auto error = verify_records(end.offset, budget, what)) {
      // A compaction may have removed the segment, and the file may be in use again.
      if (log_.segments().front().number > segment.number) return false;
      why = fmt::format("{}/{}: byte {}: {}", folder_.path, segment_name(segment.number), pass_.next.offset,
                        what.empty() ? error.message() : what);
      return error;
    }
    if (pass_.next < end) return false;
  }
  return true;
}

std::error_code Scrubber::verify_records(std::uint64_t end, Budget& budget, std::string& what) {
  const auto file = open_on_device(folder_.files, folder_.path + "/" + segment_name(pass_.next.segment));
  if (!file) return file.error();
  SegmentReader reader(**file, end, pass_.next);
  while (pass_.next.offset < end && budget.left() > 0) {
    const auto record = reader.next();
    if (!record) return record.error();
    if (!*record || (pass_.checksum && (*record)->previous != *pass_.checksum)) {
      what = "the record is damaged";
      return errc::corrupt_data;
    }
    pass_.next = reader.place();
    pass_.checksum = (*record)->checksum;
    budget.used += (*record)->bytes;
  }
  return {};
}

// --- The snapshot --------------------------------------------------------------------------------------------------

Result<bool> Scrubber::verify_snapshot(Budget& budget, std::string& why) {
  const auto newest = folder_.snapshots.newest();
  // A snapshot that has replaced ours was verified while it was written. The next pass reads it.
  if (!newest || (pass_.snapshot && pass_.snapshot->newest.lock() != newest)) return true;
  if (budget.left() == 0) return false;
  std::string what;
  auto error = pass_.snapshot ? std::error_code{} : open_snapshot(newest, what);
  if (!error) error = read_snapshot(budget, what);
  if (!error) return pass_.snapshot->offset == pass_.snapshot->meta.size;
  if (folder_.snapshots.newest() != newest) return true;
  why = fmt::format("{}/{}: {}", folder_.path, kSnapshotName, error == errc::corrupt_data ? what : error.message());
  return error;
}

/// Opens the file by its name, to notice a deletion. A publish() may already have given the name to a newer snapshot,
/// so the file is compared with its own description.
std::error_code Scrubber::open_snapshot(const std::shared_ptr<SnapshotReader>& newest, std::string& what) {
  auto file = open_on_device(folder_.files, folder_.path + "/" + std::string(kSnapshotName));
  if (!file) return file.error();
  auto meta = read_trailer(**file, identity_, what);
  if (meta.error() == errc::identity_mismatch || meta.error() == errc::unsupported_version) return errc::corrupt_data;
  if (!meta) return meta.error();
  if (meta->last.index <= newest->meta().last.index && *meta != newest->meta()) {
    what = "another snapshot has replaced the file";
    return errc::corrupt_data;
  }
  pass_.snapshot = SnapshotPass{newest, *std::move(file), *std::move(meta), 0, {}};
  return {};
}

std::error_code Scrubber::read_snapshot(Budget& budget, std::string& what) {
  SnapshotPass& pass = *pass_.snapshot;
  what = "the data does not match its digest";
  std::string block;
  while (pass.offset < pass.meta.size && budget.left() > 0) {
    block.resize(std::min({kBlockBytes, budget.left(), pass.meta.size - pass.offset}));
    const auto got = pass.file->read_at(pass.offset, block);
    if (!got) return got.error();
    if (*got != block.size()) return errc::corrupt_data;
    pass.digest.update(block);
    pass.offset += block.size();
    budget.used += block.size();
  }
  if (pass.offset == pass.meta.size && pass.digest.value() != pass.meta.digest) return errc::corrupt_data;
  return {};
}

}  // namespace libraft::wal
