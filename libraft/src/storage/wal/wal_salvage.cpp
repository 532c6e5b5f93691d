#include "storage/wal/wal_salvage.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "storage/wal/log_scan.hpp"
#include "storage/wal/reconstruction.hpp"

namespace libraft::storage::wal {
namespace {

/// Returns the first damaged position of each segment.
std::vector<Place> damaged_places(const IntactRecords& intact, const std::optional<Superblock>& superblock) {
  std::vector<Place> places;
  auto record = intact.records.begin();
  for (const std::uint64_t number : intact.segments) {
    Place end{number, 0};
    std::optional<std::uint64_t> checksum;
    bool is_damaged = false;
    for (; record != intact.records.end() && record->place.segment == number; ++record) {
      if (record->place != end || (checksum && *checksum != record->previous)) is_damaged = true;
      if (is_damaged) continue;
      end = record->end();
      checksum = record->checksum;
    }
    const bool has_next = record != intact.records.end() && record->place == Place{number + 1, 0};
    if (!checksum || (has_next && record->previous != *checksum)) is_damaged = true;
    if (superblock && superblock->end.segment == number && end < superblock->end) is_damaged = true;
    if (is_damaged || (number == intact.segments.back() && !intact.ends_cleanly)) places.push_back(end);
  }
  return places;
}

/// Names the first file of each range of missing segments.
std::string find_missing(const Directory& directory, const IntactRecords& intact,
                         const std::optional<Superblock>& superblock) {
  std::vector<std::uint64_t> bounds = intact.segments;
  if (superblock && (bounds.empty() || bounds.back() < superblock->end.segment))
    bounds.push_back(superblock->end.segment + 1);
  std::uint64_t expected = superblock ? superblock->begin.segment : bounds.front();
  if (const auto head = intact.heads.find({expected, 0}); !superblock && head != intact.heads.end()) {
    if (head->second.last.index > head->second.start.index) --expected;
  }
  std::string findings;
  for (const std::uint64_t number : bounds) {
    if (number > expected) {
      const std::string more =
          number - expected > 1 ? fmt::format(", and so are the next {}", number - expected - 1) : "";
      add_text(findings, "; ", directory.segment_path(expected) + ": the file is missing" + more);
    }
    expected = std::max(expected, number + 1);
  }
  return findings;
}

class WalSalvage final : public SegmentSalvage {
 public:
  WalSalvage(WalFiles& files, std::uint64_t damaged_bytes_max, Explain explain)
      : SegmentSalvage(files.directory.path(), files.snapshots, std::move(explain)),
        files_(files),
        directory_(files.directory),
        damaged_bytes_max_(damaged_bytes_max) {}

  Expected<> examine();

 private:
  Expected<std::vector<Entry>> read_intact(LogIndex first, LogIndex last, std::size_t bytes_max) override;
  Expected<Entry> read_entry(const IntactRecord& entry);
  Expected<> replace(const Rebuild& contents, const std::optional<SnapshotMeta>& snapshot) override;
  Expected<Superblock> write_segment(const std::string& path, const SegmentHead& head, const Rebuild& contents);
  Expected<> switch_to(const std::string& temporary, const Superblock& superblock, const Rebuild& contents);

  WalFiles& files_;
  const Directory& directory_;
  const std::uint64_t damaged_bytes_max_;
  std::optional<Superblock> old_superblock_;
  Configuration genesis_;
  std::vector<IntactRecord> entries_;  // the readable ones; ascending
  std::vector<std::uint64_t> old_segments_;
  std::vector<DamagedFile> damaged_files_;
  std::uint64_t new_segment_ = 0;

  InputFile file_;  // of the last read
  std::optional<SegmentReader> reader_;
};

// --- Reading -------------------------------------------------------------------------------------------------------

Expected<> WalSalvage::examine() {
  auto found = files_.superblock.read();
  LIBRAFT_TRY(found);
  const auto intact = find_intact_records(directory_);
  LIBRAFT_TRY(intact);
  if (!found->superblock && intact->heads.empty()) {
    return refuse(errc::corrupt_data,
                  "no superblock and no beginning of a log file is intact, so the term and the vote are unknown");
  }
  const Identity identity = (intact->heads.empty() ? found->superblock->head : intact->heads.begin()->second).identity;
  LIBRAFT_TRY(match_identity(directory_, identity, *found));
  const auto snapshot = files_.snapshots.open(identity, Opening::whole_on_device);
  LIBRAFT_TRY(unless_damage(snapshot));
  if (!snapshot) damaged_files_.push_back({std::string(kSnapshotName), 0});
  describe(reason_of(snapshot));
  Reconstruction log = reconstruct(*intact, *found, snapshot ? *snapshot : std::nullopt);

  for (const Place& place : damaged_places(*intact, found->superblock)) {
    damaged_files_.push_back({segment_name(place.segment), place.offset});
    describe(directory_.at(place, {errc::corrupt_data, "records are damaged or missing"}).error().reason);
  }
  // A compaction after the superblock removes files too.
  const bool lacks_entries = !log.unreadable.empty() || log.state.loss != LogLoss{};
  if (lacks_entries) describe(find_missing(directory_, *intact, found->superblock));
  if (snapshot) describe(snapshot_problem(files_.snapshots.path(), *snapshot, log.state.start));
  describe(found->problem);

  damage_.state = std::move(log.state);
  damage_.unreadable = std::move(log.unreadable);
  old_superblock_ = std::move(found->superblock);
  genesis_ = std::move(log.genesis);
  entries_ = std::move(log.entries);
  old_segments_ = intact->segments;
  // The gap in the numbers turns all older segments into leftovers, as soon as the new one has its name.
  new_segment_ =
      std::max(old_segments_.empty() ? 0 : old_segments_.back(), old_superblock_ ? old_superblock_->end.segment : 0) +
      2;
  return {};
}

Expected<std::vector<Entry>> WalSalvage::read_intact(LogIndex first, LogIndex last, std::size_t bytes_max) {
  auto record = std::partition_point(entries_.begin(), entries_.end(),
                                     [first](const IntactRecord& entry) { return entry.id.index < first; });
  std::vector<Entry> entries;
  for (std::size_t bytes = 0; record != entries_.end() && record->id.index <= last; ++record) {
    auto entry = read_entry(*record);
    if (entries.empty()) LIBRAFT_TRY(entry);
    if (!entry) break;
    bytes += charged_bytes(*entry);
    if (bytes > bytes_max && !entries.empty()) break;
    entries.push_back(*std::move(entry));
  }
  return entries;
}

Expected<Entry> WalSalvage::read_entry(const IntactRecord& entry) {
  if (!reader_ || reader_->place().segment != entry.place.segment || reader_->place() > entry.place) {
    reader_.reset();
    auto file = directory_.open_segment(entry.place.segment, Access::damaged);
    LIBRAFT_TRY(file);
    file_ = *std::move(file);
    reader_.emplace(file_, entry.place);
  }
  reader_->skip_to(entry.place.offset);
  const auto record = reader_->next();
  if (record && record->checksum == entry.checksum) {
    return Entry{entry.id, static_cast<EntryKind>(entry.type), Bytes(record->data)};
  }
  reader_.reset();
  return directory_.unreadable(entry.place, record ? errc::corrupt_data : record.error());
}

// --- Rebuilding ----------------------------------------------------------------------------------------------------

Expected<> WalSalvage::replace(const Rebuild& contents, const std::optional<SnapshotMeta>& snapshot) {
  const SegmentHead head{damage_.state.identity, damage_.state.hard_state, contents.start, contents.start,
                         snapshot ? snapshot->configuration : ConfigurationAt{{}, genesis_}};
  const std::string suffix = std::string(kSegmentSuffix) + std::string(kTemporarySuffix);
  if (const auto names = directory_.list()) {
    for (const std::string& name : *names) {
      if (name.ends_with(suffix)) directory_.discard(name);  // the spare files make room for the new segment
    }
  }
  const std::string temporary = segment_name(new_segment_) + std::string(kTemporarySuffix);
  const std::string path = directory_.path(temporary);
  auto switched = write_segment(path, head, contents).and_then([&](const Superblock& made) {
    return switch_to(path, made, contents);
  });
  if (!switched.has_value()) directory_.discard(temporary);
  return switched;
}

/// Writes the whole new log to one file, durably, and returns its superblock.
Expected<Superblock> WalSalvage::write_segment(const std::string& path, const SegmentHead& head,
                                               const Rebuild& contents) {
  const auto file = directory_.files().open(path, OpenMode::create_or_truncate);
  if (!file) return failed_in(path, file.error());
  LogState log;
  log.head = head;
  Place end{new_segment_, 0};
  std::uint64_t checksum = 0;
  std::string buffer;
  const std::uint64_t page_bytes = directory_.page_bytes();
  for (bool has_more = true; has_more;) {
    const auto entries = contents.next_entries ? contents.next_entries() : std::vector<Entry>{};
    if (!entries) return failed(entries.error());
    has_more = !entries->empty();
    WriteEncoder encoder(end, checksum, buffer);
    if (end.offset == 0) encoder.add_head(encode_head(head));
    for (const Entry& entry : *entries) {
      if (entry.id.index != next(log.head.last.index) || entry.id.term < log.head.last.term ||
          (entry.kind == EntryKind::configuration && log.configurations.add(entry.id, entry.data))) {
        return refuse(errc::invalid_argument, fmt::format("entry {} does not continue the log", entry.id.index.value));
      }
      log.append(entry.id, encoder.end());
      encoder.add(static_cast<RecordType>(entry.kind), entry.id, entry.data.view());
    }
    if (!buffer.empty()) encoder.finish(page_bytes);
    const std::uint64_t at = std::exchange(end, encoder.end()).offset;
    checksum = encoder.checksum();
    if (!has_more) fill_unused(buffer, {new_segment_, at}, buffer.size() + page_bytes);
    if (const auto error = (*file)->write_at(at, buffer)) return failed_in(path, error);
  }
  if (const auto error = (*file)->sync()) return failed_in(path, error);
  return log.manifest(end, checksum, {genesis_, contents.loss, damage_.state.memo});
}

/// The rename of the new segment replaces the log. Up to then, a crash leaves the old log with its old superblock: the
/// files get the new superblock beside the old one, and it counts only if the new segment exists. So the log and its
/// LogLoss change in one step.
Expected<> WalSalvage::switch_to(const std::string& temporary, const Superblock& superblock, const Rebuild& contents) {
  // The process of an earlier repair may have been killed before its names were durable.
  LIBRAFT_TRY(with_path(directory_.path(), directory_.files().sync_directory(directory_.path())));
  files_.superblock.resume();
  LIBRAFT_TRY(files_.superblock.write(Purpose::upkeep, old_superblock_, superblock));
  keep_aside(directory_, damaged_files_, damaged_bytes_max_);
  const auto rename = [&] {
    const auto error = directory_.files().rename(temporary, directory_.segment_path(new_segment_));
    return with_path(temporary, error ? error : directory_.sync());
  };
  LIBRAFT_TRY(install(contents, rename));
  // If one of the last steps fails, the next open() repeats it.
  if (!files_.superblock.write(Purpose::upkeep, superblock).has_value()) return {};
  for (const std::uint64_t number : old_segments_) directory_.discard(segment_name(number));
  return {};
}

/// After a crash of the process, its last write or the name of its last file may be only in the cache. The node tells
/// its peers what it finds.
Expected<> sync_log_and_superblock(const Directory& directory) {
  const auto names = directory.list();
  LIBRAFT_TRY(names);
  for (const std::string& name : *names) {
    if (!name.ends_with(kSegmentSuffix) && !name.starts_with(kSuperblockPrefix)) continue;
    const auto file = directory.files().open(directory.path(name), OpenMode::write);
    if (file) LIBRAFT_TRY(with_path(directory.path(name), final_error((*file)->sync())));
  }
  return with_path(directory.path(), directory.sync());
}

}  // namespace

Expected<std::unique_ptr<Salvage>> salvage_files(WalFiles& files, std::uint64_t damaged_bytes_max,
                                                 SegmentSalvage::Explain explain) {
  LIBRAFT_TRY(sync_log_and_superblock(files.directory));
  auto salvage = std::make_unique<WalSalvage>(files, damaged_bytes_max, std::move(explain));
  LIBRAFT_TRY(salvage->examine());
  return std::unique_ptr<Salvage>(std::move(salvage));
}

}  // namespace libraft::storage::wal
