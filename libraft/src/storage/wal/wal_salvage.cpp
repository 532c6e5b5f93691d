#include "storage/wal/wal_salvage.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "storage/batch_rules.hpp"
#include "storage/segment/fault.hpp"
#include "storage/segment/salvage.hpp"
#include "storage/wal/intact_records.hpp"
#include "storage/wal/reconstruction.hpp"

namespace libraft::wal {
namespace {

/// The damaged files, and a part of a sentence about each one.
struct Findings {
  std::vector<DamagedFile> files;
  std::vector<std::string> texts;
};

/// Returns the first damaged position of each segment.
std::vector<Place> damaged_places(const IntactRecords& intact, const std::optional<Mark>& mark) {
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
    if (mark && mark->end.segment == number && end < mark->end) is_damaged = true;
    if (is_damaged || (number == intact.segments.back() && !intact.ends_cleanly)) places.push_back(end);
  }
  return places;
}

/// Names the first file of each range of missing segments.
void find_missing(const std::string& folder, const IntactRecords& intact, const std::optional<Mark>& mark,
                  Findings& findings) {
  std::vector<std::uint64_t> bounds = intact.segments;
  if (mark && (bounds.empty() || bounds.back() < mark->end.segment)) bounds.push_back(mark->end.segment + 1);
  std::uint64_t expected = mark ? mark->begin.segment : bounds.front();
  if (const auto head = intact.heads.find({expected, 0}); !mark && head != intact.heads.end()) {
    if (head->second.last.index > head->second.start.index) --expected;
  }
  for (const std::uint64_t number : bounds) {
    if (number > expected) {
      const std::string more =
          number - expected > 1 ? fmt::format(", and so are the next {}", number - expected - 1) : "";
      findings.texts.push_back(fmt::format("{}/{}: the file is missing{}", folder, segment_name(expected), more));
    }
    expected = std::max(expected, number + 1);
  }
}

/// Invariant: the files do not change before rebuild().
class FolderSalvage final : public Salvage {
 public:
  FolderSalvage(const Folder& folder, SalvageOptions options) : folder_(folder), options_(std::move(options)) {}

  std::error_code examine(std::string& why);

  [[nodiscard]] const Damage& damage() const override { return damage_; }
  Result<std::vector<Entry>> read(LogIndex first, LogIndex last, std::size_t bytes_max) override;
  Result<std::shared_ptr<SnapshotReader>> snapshot() override {
    auto newest = folder_.snapshots.newest();
    if (!newest) return errc::no_snapshot;
    return newest;
  }
  Result<std::unique_ptr<SnapshotWriter>> create_snapshot(const SnapshotMeta&) override {
    return folder_.snapshots.create(damage_.state.identity);
  }
  std::error_code rebuild(Rebuild contents) override;

 private:
  std::error_code examine_snapshot(const Identity& identity, Findings& findings, std::string& why);
  Result<Entry> read_entry(const IntactRecord& entry);
  Result<Mark> write_segment(const std::string& path, const SegmentHead& head, const Rebuild& contents);
  std::error_code install(const std::string& temporary, const Mark& mark, SnapshotWriter* snapshot, bool is_older);
  std::error_code install_snapshot(SnapshotWriter* snapshot);
  void remove_spares();

  [[nodiscard]] std::string path(std::string_view name) const { return folder_.path + "/" + std::string(name); }
  std::error_code fail(std::error_code error, const std::string& where, std::string_view what = {}) const {
    options_.explain(fmt::format("{}: {}", where, what.empty() ? error.message() : std::string(what)));
    return error;
  }

  const Folder folder_;
  const SalvageOptions options_;
  Damage damage_;
  std::optional<Mark> old_mark_;
  Configuration genesis_;
  std::vector<IntactRecord> entries_;  // the readable ones; ascending
  std::vector<std::uint64_t> old_segments_;
  std::vector<DamagedFile> damaged_files_;
  std::uint64_t new_segment_ = 0;
  bool is_used_up_ = false;

  std::unique_ptr<File> file_;  // of the last read
  std::optional<SegmentReader> reader_;
};

// --- Reading -------------------------------------------------------------------------------------------------------

std::error_code FolderSalvage::examine(std::string& why) {
  auto found = folder_.marks.read(why);
  if (!found) return found.error();
  const auto intact = find_intact_records(folder_.files, folder_.path, why);
  if (!intact) return intact.error();
  if (!found->mark && intact->heads.empty()) {
    why = folder_.path + ": no mark and no beginning of a log file is intact, so the term and the vote are unknown";
    return errc::corrupt_data;
  }
  const Identity identity = intact->heads.empty() ? found->mark->head.identity : intact->heads.begin()->second.identity;
  if (const auto error = match_identity(folder_, identity, *found, why)) return error;
  Findings findings;
  if (const auto error = examine_snapshot(identity, findings, why)) return error;
  const bool has_damaged_snapshot = !findings.texts.empty();
  const auto snapshot = folder_.snapshots.newest();
  Reconstruction log = reconstruct(*intact, *found, snapshot ? std::optional(snapshot->meta()) : std::nullopt);

  for (const Place& place : damaged_places(*intact, found->mark)) {
    const std::string name = segment_name(place.segment);
    findings.files.push_back({name, place.offset});
    findings.texts.push_back(fmt::format("{}: byte {}: records are damaged or missing", path(name), place.offset));
  }
  // A compaction after the mark removes files too.
  if (!log.unreadable.empty() || log.state.loss != LogLoss{})
    find_missing(folder_.path, *intact, found->mark, findings);
  for (std::string text : {has_damaged_snapshot ? "" : snapshot_problem(folder_, log.state.start), found->problem}) {
    if (!text.empty()) findings.texts.push_back(std::move(text));
  }

  damage_ = {std::move(log.state), std::move(log.unreadable), fmt::format("{}", fmt::join(findings.texts, "; "))};
  old_mark_ = std::move(found->mark);
  genesis_ = std::move(log.genesis);
  entries_ = std::move(log.entries);
  old_segments_ = intact->segments;
  damaged_files_ = std::move(findings.files);
  // The gap in the numbers turns all older segments into leftovers, as soon as the new one has its name.
  new_segment_ = std::max(old_segments_.empty() ? 0 : old_segments_.back(), old_mark_ ? old_mark_->end.segment : 0) + 2;
  return {};
}

std::error_code FolderSalvage::examine_snapshot(const Identity& identity, Findings& findings, std::string& why) {
  const auto error = folder_.snapshots.open(identity, why, Opening::whole_on_device);
  if (error != errc::corrupt_data) return error;
  findings.files.push_back({std::string(kSnapshotName), 0});
  findings.texts.push_back(why);
  return {};
}

Result<std::vector<Entry>> FolderSalvage::read(LogIndex first, LogIndex last, std::size_t bytes_max) {
  if (first <= damage_.state.start.index) return errc::compacted;
  if (last > damage_.state.last.index || first > last) return errc::unavailable;
  auto place = std::partition_point(entries_.begin(), entries_.end(),
                                    [first](const IntactRecord& entry) { return entry.id.index < first; });
  std::vector<Entry> entries;
  std::size_t bytes = 0;
  for (LogIndex index = first; index <= last && place != entries_.end() && place->id.index == index; ++place) {
    auto entry = read_entry(*place);
    if (!entry && entries.empty()) return entry.error();
    if (!entry) break;
    bytes += charged_bytes(*entry);
    if (bytes > bytes_max && !entries.empty()) break;
    entries.push_back(*std::move(entry));
    index = next(index);
  }
  if (!entries.empty()) return entries;
  return fail(errc::corrupt_data, folder_.path, fmt::format("entry {} is unreadable", first.value));
}

Result<Entry> FolderSalvage::read_entry(const IntactRecord& entry) {
  const std::uint64_t segment = entry.place.segment;
  if (!reader_ || reader_->place().segment != segment || reader_->place() > entry.place) {
    reader_.reset();
    auto file = open_damaged(folder_.files, path(segment_name(segment)));
    const auto size = file ? (*file)->size() : file.error();
    if (!size) return as_damage(fail(size.error(), path(segment_name(segment))));
    file_ = *std::move(file);
    reader_.emplace(*file_, *size, entry.place);
  }
  reader_->skip_to(entry.place.offset);
  const auto record = reader_->next();
  if (record && *record && (*record)->checksum == entry.checksum) {
    return Entry{entry.id, static_cast<EntryKind>(entry.type), Bytes((*record)->data)};
  }
  reader_.reset();
  if (!record) return fail(record.error(), path(segment_name(segment)));
  return fail(errc::corrupt_data, path(segment_name(segment)),
              fmt::format("byte {}: entry {} is damaged", entry.place.offset, entry.id.index.value));
}

// --- Rebuilding ----------------------------------------------------------------------------------------------------

std::error_code FolderSalvage::rebuild(Rebuild contents) {
  if (std::exchange(is_used_up_, true)) return fail(errc::invalid_argument, folder_.path, "a repair was already tried");
  std::optional<SnapshotMeta> snapshot = damage_.state.snapshot;
  bool is_older = false;
  if (contents.snapshot) {
    auto meta = folder_.snapshots.finished(contents.snapshot.get());
    if (!meta) return fail(meta.error(), folder_.path, "the snapshot is not finished, or a newer one was begun");
    is_older = snapshot && meta->last.index < snapshot->last.index;
    snapshot = *std::move(meta);
  }
  const LogId covered = snapshot ? snapshot->last : LogId{};
  if (covered.index <= contents.start.index && covered != contents.start) {
    return fail(errc::invalid_argument, folder_.path, "no snapshot covers the start of the new log");
  }
  const SegmentHead head{damage_.state.identity, damage_.state.hard_state, contents.start, contents.start,
                         snapshot ? snapshot->configuration : ConfigurationAt{{}, genesis_}};
  remove_spares();
  const std::string temporary = path(segment_name(new_segment_)) + std::string(kTemporarySuffix);
  const auto mark = write_segment(temporary, head, contents);
  const auto error = mark ? install(temporary, *mark, contents.snapshot.get(), is_older) : mark.error();
  if (error) static_cast<void>(folder_.files.remove(temporary));
  return error;
}

/// Makes room for the new segment.
void FolderSalvage::remove_spares() {
  const auto names = folder_.files.list(folder_.path);
  if (!names) return;
  const std::string suffix = std::string(kSegmentSuffix) + std::string(kTemporarySuffix);
  for (const std::string& name : *names) {
    if (name.ends_with(suffix)) static_cast<void>(folder_.files.remove(path(name)));
  }
}

/// Writes the whole new log to one file, durably, and returns its mark.
Result<Mark> FolderSalvage::write_segment(const std::string& path, const SegmentHead& head, const Rebuild& contents) {
  const auto file = folder_.files.open(path, OpenMode::create_or_truncate);
  if (!file) return fail(file.error(), path);
  LogState log;
  log.head = head;
  Place end{new_segment_, 0};
  std::uint64_t checksum = 0;
  std::string buffer;
  const bool is_aligned =
      storage::needs_alignment(head.configuration.value) || storage::needs_alignment(damage_.state.configurations);
  const Layout layout = is_aligned ? Layout::aligned : Layout::packed;
  for (bool has_more = true; has_more;) {
    const auto entries = contents.next_entries ? contents.next_entries() : std::vector<Entry>{};
    if (!entries) return entries.error();
    has_more = !entries->empty();
    WriteEncoder encoder(end, checksum, buffer);
    if (end.offset == 0) encoder.add(RecordType::segment, {LogIndex{new_segment_}, {}}, encode_head(head, layout));
    for (const Entry& entry : *entries) {
      if (entry.id.index != next(log.head.last.index) || entry.id.term < log.head.last.term ||
          (entry.kind == EntryKind::configuration && log.configurations.add(entry.id, entry.data))) {
        return fail(errc::invalid_argument, path,
                    fmt::format("entry {} does not continue the log", entry.id.index.value));
      }
      log.append(entry.id, {new_segment_, end.offset + buffer.size()});
      encoder.add(static_cast<RecordType>(entry.kind), entry.id, entry.data.view());
    }
    if (!buffer.empty()) encoder.finish(layout);
    const std::uint64_t at = std::exchange(end.offset, end.offset + buffer.size());
    checksum = encoder.checksum();
    if (!has_more) fill_unused(buffer, {new_segment_, at}, buffer.size() + unused_bytes_min(layout), layout);
    if (const auto error = (*file)->write_at(at, buffer)) return fail(error, path);
  }
  if (const auto error = (*file)->sync()) return fail(error, path);
  return mark_of(log, end, checksum, {genesis_, contents.loss, damage_.state.memo});
}

/// The rename of the new segment replaces the log. Up to then, a crash leaves the old log with its old mark:
/// - The mark files get the new mark beside the old one. It counts only if the new segment exists. So the log and its
///   LogLoss change in one step.
/// - The new log needs the new snapshot, so that comes first. But if it is older than an intact one, the old log needs
///   the old snapshot, which serves the new log too. Then the log comes first.
std::error_code FolderSalvage::install(const std::string& temporary, const Mark& mark, SnapshotWriter* snapshot,
                                       bool is_older) {
  FileSystem& files = folder_.files;
  // The process of an earlier repair may have been killed before its names were durable.
  if (const auto error = files.sync_directory(folder_.path)) return fail(error, folder_.path);
  folder_.marks.resume();
  if (const auto error = folder_.marks.write(old_mark_, mark)) return fail(error, path(kMarkPrefix) + "*");
  keep_aside(files, folder_.path, damaged_files_, options_.damaged_bytes_max);
  if (const auto error = is_older ? std::error_code{} : install_snapshot(snapshot)) return error;
  if (const auto error = files.rename(temporary, path(segment_name(new_segment_)))) return fail(error, temporary);
  if (const auto error = files.sync_directory(folder_.path)) return fail(final_error(error), folder_.path);
  if (const auto error = is_older ? install_snapshot(snapshot) : std::error_code{}) return error;
  // If one of the last steps fails, the next open() repeats it.
  if (folder_.marks.write(mark)) return {};
  for (const std::uint64_t number : old_segments_) static_cast<void>(files.remove(path(segment_name(number))));
  return {};
}

std::error_code FolderSalvage::install_snapshot(SnapshotWriter* snapshot) {
  std::error_code error;
  if (snapshot != nullptr) {
    error = folder_.snapshots.publish(*snapshot);
  } else if (!damage_.state.snapshot) {
    error = folder_.files.remove(path(kSnapshotName));
    if (!error) error = folder_.files.sync_directory(folder_.path);
  }
  return error ? fail(error, path(kSnapshotName)) : error;
}

/// After a crash of the process, its last write may be only in the cache. The node tells its peers what it finds.
std::error_code sync_log_and_marks(const Folder& folder, std::string& why) {
  const auto names = folder.files.list(folder.path);
  if (!names) return {};  // examine() reports it
  for (const std::string& name : *names) {
    if (!name.ends_with(kSegmentSuffix) && !name.starts_with(kMarkPrefix)) continue;
    const std::string path = folder.path + "/" + name;
    const auto file = folder.files.open(path, OpenMode::write);
    if (const auto error = file ? (*file)->sync() : std::error_code{}) {
      why = path + ": " + error.message();
      return final_error(error);
    }
  }
  return {};
}

}  // namespace

Result<std::unique_ptr<Salvage>> salvage_folder(const Folder& folder, SalvageOptions options, std::string& why) {
  if (const auto error = sync_log_and_marks(folder, why)) return error;
  auto salvage = std::make_unique<FolderSalvage>(folder, std::move(options));
  if (const auto error = salvage->examine(why)) return error;
  return std::unique_ptr<Salvage>(std::move(salvage));
}

}  // namespace libraft::wal
