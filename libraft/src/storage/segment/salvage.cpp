#include "storage/segment/salvage.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "base/to_size.hpp"
#include "storage/segment/reader.hpp"

namespace libraft::storage {
namespace {

constexpr std::string_view kDamagedPrefix = "damaged.";

/// A part of a file, or the copy of such a part.
struct FilePart {
  std::uint64_t repair = 0;
  std::string name;
  std::uint64_t offset = 0;
  std::uint64_t bytes = 0;

  friend auto operator<=>(const FilePart&, const FilePart&) = default;
};

std::uint64_t size_or_zero(const Directory& directory, const std::string& name) {
  const auto file = directory.open(name);
  return file ? file->size : 0;
}

std::error_code copy_part(const Directory& directory, const FilePart& part, const std::string& name) {
  auto from = directory.open(part.name, Access::damaged);
  if (!from) return from.error();
  const auto to = directory.files().open(directory.path(name), OpenMode::create_or_truncate);
  if (!to) return to.error();
  std::string block;
  for (std::uint64_t done = 0; done < part.bytes; done += block.size()) {
    block.assign(base::to_size(std::min<std::uint64_t>(1u << 20, part.bytes - done)), '\0');
    if (const auto got = from->read_at(part.offset + done, block); !got) return got.error();
    if (const auto error = (*to)->write_at(done, block)) return error;
  }
  return (*to)->sync();
}

}  // namespace

// --- Damaged files -------------------------------------------------------------------------------------------------

Expected<> visit_intact_records(const Directory& directory, std::uint64_t segment, const IntactVisitor& visit) {
  auto file = directory.open_segment(segment, Access::damaged);
  if (!file) return unless_damage(file);
  for (SegmentReader reader(*file, {segment, 0});;) {
    const Place place = reader.place();
    const auto record = reader.next();
    if (record) {
      if (const auto seen = visit(place, *record); !seen.has_value()) return directory.at(place, seen.error());
      continue;
    }
    const auto has_more = record.error() == errc::corrupt_data ? reader.skip_damage() : record.error();
    if (!has_more || !*has_more) return with_path(directory.segment_path(segment), has_more.error());
  }
}

bool shows_alignment(const Record& record) {
  return record.type == kPaddingRecord ||
         (record.type == RecordType::segment && layout_in_head(record.data) == Layout::aligned);
}

Expected<bool> ends_cleanly(const Directory& directory, const Place& end, Layout layout) {
  auto file = directory.open(segment_name(end.segment), Access::damaged);
  const auto is_clean = file ? is_clean_end(*file, end, layout) : file.error();
  if (!is_clean) return failed_in(directory.segment_path(end.segment), is_clean.error());
  return *is_clean;
}

void keep_aside(const Directory& directory, const std::vector<DamagedFile>& damaged, std::uint64_t bytes_max) {
  const auto names = directory.list();
  if (!names) return;
  std::uint64_t total = 0;
  std::vector<FilePart> kept;
  for (const std::string& name : *names) {
    if (!name.starts_with(kDamagedPrefix)) continue;
    std::uint64_t repair = 0;
    std::from_chars(name.data() + kDamagedPrefix.size(), name.data() + name.size(), repair);
    if (repair != 0) total += kept.emplace_back(FilePart{repair, name, 0, size_or_zero(directory, name)}).bytes;
  }
  std::sort(kept.begin(), kept.end());
  const std::uint64_t repair = kept.empty() ? 1 : kept.back().repair + 1;
  std::vector<FilePart> parts;
  for (const DamagedFile& file : damaged) {
    const std::uint64_t size = size_or_zero(directory, file.name);
    const std::uint64_t bytes = std::min(size, bytes_max / damaged.size());
    if (bytes == 0) continue;
    parts.push_back({repair, file.name, std::min(file.offset - std::min(file.offset, bytes / 2), size - bytes), bytes});
    total += bytes;
  }
  for (auto copy = kept.begin(); copy != kept.end() && total > bytes_max; total -= copy++->bytes) {
    if (!directory.remove({copy->name}).has_value()) return;
  }
  for (const FilePart& part : parts) {
    const std::string name = fmt::format("{}{}.{}.{}", kDamagedPrefix, part.repair, part.name, part.offset);
    if (copy_part(directory, part, name)) directory.discard(name);
  }
}

// --- SegmentSalvage ------------------------------------------------------------------------------------------------

Result<std::vector<Entry>> SegmentSalvage::read(LogIndex first, LogIndex last, std::size_t bytes_max) {
  if (first <= damage_.state.start.index) return errc::compacted;
  if (last > damage_.state.last.index || first > last) return errc::unavailable;
  if (const IndexRange* const hole = hole_from(first)) last = std::min(last, previous(hole->first));
  if (last < first) return explain_(refuse(errc::corrupt_data, fmt::format("entry {} is unreadable", first.value)));
  auto entries = read_intact(first, last, bytes_max);
  if (!entries) return explain_(std::unexpected(entries.error()));
  return *std::move(entries);
}

Result<std::shared_ptr<SnapshotReader>> SegmentSalvage::snapshot() {
  const auto newest = snapshots_.newest();
  if (!newest) return explain_(std::unexpected(newest.error()));
  return *newest;
}

// Not inline: g++ 16 would copy it into the testkit, which cannot reach Snapshots in a shared library.
Result<std::unique_ptr<SnapshotWriter>> SegmentSalvage::create_snapshot(const SnapshotMeta&) {
  return snapshots_.create();
}

std::error_code SegmentSalvage::rebuild(Rebuild contents) {
  return explain_(check_and_replace(contents));
}

Expected<> SegmentSalvage::check_and_replace(const Rebuild& contents) {
  if (std::exchange(is_used_up_, true)) return refuse(errc::invalid_argument, "a repair was already tried");
  std::optional<SnapshotMeta> newest = damage_.state.snapshot;
  if (contents.snapshot) {
    auto meta = snapshots_.finished(contents.snapshot.get());
    if (!meta) return refuse(error_of(meta), reason_of(meta));
    is_older_ = newest && meta->last.index < newest->last.index;
    newest = *std::move(meta);
  }
  if (snapshot_problem({}, newest, contents.start).empty()) return replace(contents, newest);
  return refuse(errc::invalid_argument, "no snapshot covers the start of the new log");
}

/// The new log needs the new snapshot, so that comes first. But if it is older than an intact one, the old log needs
/// the old snapshot, which serves the new log too. Then the log comes first.
Expected<> SegmentSalvage::install(const Rebuild& contents, const std::function<Expected<>()>& commit) {
  const auto install_snapshot = [&] {
    if (contents.snapshot) return snapshots_.publish(*contents.snapshot);
    return damage_.state.snapshot ? Expected<>{} : snapshots_.remove_damaged();
  };
  LIBRAFT_TRY(is_older_ ? commit() : install_snapshot());
  return is_older_ ? install_snapshot() : commit();
}

const IndexRange* SegmentSalvage::hole_from(LogIndex index) const {
  const auto hole = std::partition_point(damage_.unreadable.begin(), damage_.unreadable.end(),
                                         [index](const IndexRange& each) { return each.last < index; });
  return hole == damage_.unreadable.end() ? nullptr : &*hole;
}

std::unexpected<Failure> SegmentSalvage::refuse(std::error_code error, std::string_view what) const {
  return failed(error, fmt::format("{}: {}", subject_, what));
}

}  // namespace libraft::storage
