#include "storage/shared/log_scrub.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "storage/segment/fault.hpp"
#include "storage/segment/reader.hpp"
#include "storage/segment/snapshots.hpp"
#include "storage/wal/device_file.hpp"

namespace libraft::shared {
namespace {

/// What it costs to open a snapshot, so that a step does not open thousands of empty ones.
constexpr std::uint64_t kOpeningBytes = 16u << 10;

}  // namespace

Result<Scrubbed> LogScrub::step(std::size_t bytes, std::string& why) {
  limit_ = std::max<std::uint64_t>(bytes, 1);
  used_ = 0;
  while (used_ < limit_) {
    std::error_code error;
    if (const auto end = next_segment_end()) {
      error = verify_segment(*end, why);
    } else if (snapshot_) {
      error = verify_snapshot(why);
    } else if (const auto owner = snapshots_.next_with_snapshot(owner_)) {
      owner_ = *owner;
      snapshot_ = SnapshotPass{snapshots_.files_of(owner_).version, nullptr, {}, 0, {}};
    } else {
      next_ = end_ = {};
      owner_ = {};
      return Scrubbed{used_ + journal_.verify_mark(), true};
    }
    if (wal::is_too_many_files(error)) break;
    if (error) return error == errc::corrupt_data ? std::make_error_code(std::errc::bad_message) : error;
  }
  return Scrubbed{used_, false};
}

// --- The segments --------------------------------------------------------------------------------------------------

std::optional<std::uint64_t> LogScrub::next_segment_end() {
  return journal_.inspect([this](const GroupIndex& index) -> std::optional<std::uint64_t> {
    const std::deque<SegmentUse>& segments = index.segments();
    if (end_ == wal::Place{}) end_ = index.end();
    next_ = std::max(next_, wal::Place{segments.front().number, 0});
    for (; next_ < end_; next_ = {next_.segment + 1, 0}) {
      if (next_.segment == end_.segment) return end_.offset;
      const std::uint64_t end = segments[next_.segment - segments.front().number].end;
      if (next_.offset < end) return end;
    }
    return std::nullopt;
  });
}

std::error_code LogScrub::verify_segment(std::uint64_t end, std::string& why) {
  const std::error_code error = read_records(end);
  if (!error || wal::is_too_many_files(error)) return error;
  const wal::Place at = std::exchange(next_, {next_.segment + 1, 0});
  // The segment may have been deleted since we looked, and its file may be in use again.
  if (journal_.inspect([](const GroupIndex& index) { return index.segments().front().number; }) > at.segment) return {};
  why = fmt::format("{}: byte {}: {}", journal_.path(at.segment), at.offset,
                    error == errc::corrupt_data ? "the record is damaged" : error.message());
  if (wal::as_damage(error) != errc::corrupt_data) return error;
  why += ". The log moves the intact records out of this file";
  cleaner_.evacuate(at.segment);
  return errc::corrupt_data;
}

std::error_code LogScrub::read_records(std::uint64_t end) {
  const auto file = wal::open_on_device(journal_.files(), journal_.path(next_.segment));
  if (!file) return file.error();
  wal::SegmentReader reader(**file, end, next_);
  while (next_.offset < end && used_ < limit_) {
    const auto record = reader.next();
    if (!record) return record.error();
    if (!*record || (next_.offset != 0 && (*record)->previous != checksum_)) return errc::corrupt_data;
    checksum_ = (*record)->checksum;
    next_ = reader.place();
    used_ += (*record)->bytes;
  }
  return {};
}

// --- The snapshots -------------------------------------------------------------------------------------------------

std::error_code LogScrub::verify_snapshot(std::string& why) {
  std::string what;
  std::error_code error = snapshot_->file ? std::error_code{} : open_snapshot(what);
  if (wal::is_too_many_files(error)) return error;
  if (!error) error = read_snapshot(what);
  if (!error && snapshot_->offset < snapshot_->meta.size) return {};
  // The damage of a snapshot that was replaced or removed meanwhile does no harm.
  const bool is_newest = snapshot_->version != 0 && snapshot_->version == snapshots_.files_of(owner_).version;
  snapshot_.reset();
  if (!error || !is_newest) return {};
  why = snapshots_.snapshot_path(owner_) + ": " + (error == errc::corrupt_data ? what : error.message());
  error = wal::as_damage(error);
  if (error == errc::corrupt_data) faults_.report_damage(owner_, why);
  return error;
}

std::error_code LogScrub::open_snapshot(std::string& what) {
  used_ += kOpeningBytes;
  const auto identity = journal_.inspect([this](const GroupIndex& index) {
    const Group* const group = index.find(owner_.group);
    const bool is_alive = group != nullptr && group->generation == owner_.generation;
    return is_alive ? std::optional(group->state.identity) : std::nullopt;
  });
  if (!identity) {
    snapshot_->version = 0;  // the file of a removed group goes a moment after its tombstone
    return errc::cancelled;
  }
  auto file = wal::open_on_device(*snapshots_.files(), snapshots_.snapshot_path(owner_));
  if (!file) return file.error();
  auto meta = wal::read_trailer(**file, *identity, what);
  if (meta.error() == errc::identity_mismatch || meta.error() == errc::unsupported_version) return errc::corrupt_data;
  if (!meta) return meta.error();
  snapshot_->file = *std::move(file);
  snapshot_->meta = *std::move(meta);
  return {};
}

std::error_code LogScrub::read_snapshot(std::string& what) {
  SnapshotPass& pass = *snapshot_;
  what = "the data does not match its digest";
  std::string block(std::min({wal::kBlockBytes, limit_, pass.meta.size - pass.offset}), '\0');
  const auto got = pass.file->read_at(pass.offset, block);
  if (!got) return got.error();
  if (*got != block.size()) return errc::corrupt_data;
  pass.digest.update(block);
  pass.offset += block.size();
  used_ += block.size();
  if (pass.offset == pass.meta.size && pass.digest.value() != pass.meta.digest) return errc::corrupt_data;
  return {};
}

}  // namespace libraft::shared
