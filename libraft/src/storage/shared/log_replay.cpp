#include "storage/shared/log_replay.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "storage/segment/fields.hpp"
#include "storage/shared/manifest.hpp"

namespace libraft::storage::shared {
namespace {

/// The size of the data of a segment's first record, and of the memo in the superblock.
constexpr std::size_t kPairBytes = 16;

bool is_head(const Record& record) {
  return record.type == RecordType::segment && record.data.size() >= kPairBytes;
}

class Replay final : public Scan {
 public:
  /// `result` must be empty.
  Replay(const Directory& directory, const Superblock& superblock, const HintFiles* hint_files, Replayed& result)
      : Scan(directory, &superblock, result.scanned), hint_files_(hint_files), log_(result) {}

  Expected<> run(const Bounds& recorded, const std::vector<std::uint64_t>& segments);

 private:
  Expected<> apply(const Place& place, const Record& record) override;
  Expected<bool> skip(InputFile& segment, std::uint64_t end_checksum) override;
  void pass(const Place& place);
  Expected<> check_groups();

  const HintFiles* const hint_files_;
  Replayed& log_;
  bool has_passed_tear_ = false;
};

Expected<> Replay::run(const Bounds& recorded, const std::vector<std::uint64_t>& segments) {
  log_.bounds = recorded;
  const std::uint64_t last = std::max(segments.empty() ? 0 : segments.back(), recorded.end.segment);
  if (last == 0) return {};
  LIBRAFT_TRY(scan_segments({recorded.first, 0}, last));
  const ScannedLog& scanned = log_.scanned;
  if (!scanned.meets_superblock && recorded.end != Place{}) {
    const std::string what = fmt::format("records are damaged or missing. The log had reached byte {} of {}",
                                         recorded.end.offset, segment_name(recorded.end.segment));
    return directory_.at(std::min(scanned.end, recorded.end), {errc::corrupt_data, what});
  }
  pass(scanned.end);
  log_.bounds.end = scanned.end;
  log_.bounds.checksum = scanned.checksum;
  if (scanned.tail.kind == Tail::Kind::torn) {
    // Nothing tells whose records the damaged bytes were.
    log_.index.suspect_all();
    log_.bounds.torn_at = scanned.end;
  }
  log_.index.trim_all();
  return check_groups();
}

Expected<> Replay::apply(const Place& place, const Record& record) {
  if (place.offset == 0 && !is_head(record)) return failed(errc::corrupt_data, "the first record is damaged");
  LIBRAFT_TRY(check_version(place, record));
  pass(place);
  log_.next_generation = std::max(log_.next_generation, unused_generation(place, record));
  std::string_view problem;
  if (place.offset == 0) {
    log_.index.add_segment(place.segment, record.bytes);
    if (log_.hints) log_.missing_hints.push_back(*std::move(log_.hints));
    if (hint_files_ != nullptr) log_.hints = Hints{place.segment};
  } else {
    problem = log_.index.apply(record.type, owner_of(record), record.data, log_.hints ? &log_.hints->items : nullptr);
  }
  if (log_.hints) {
    log_.hints->last_record = place.offset;
    log_.hints->checksum = record.checksum;
  }
  return problem.empty() ? Expected<>{} : failed(errc::corrupt_data, std::string(problem));
}

/// A hint file counts if the next segment continues after its last record, and the segment has that record. The records
/// from the segment of the superblock on are always read, because only they can show that the log has lost its end.
Expected<bool> Replay::skip(InputFile& segment, std::uint64_t end_checksum) {
  const std::uint64_t number = log_.index.end().segment;
  const auto hints =
      hint_files_ != nullptr && number < superblock_->end.segment ? hint_files_->read(number) : std::nullopt;
  if (!hints || hints->checksum != end_checksum) return false;
  SegmentReader reader(segment, {number, hints->last_record}, 0);
  if (const auto last = reader.next(); !last || last->checksum != end_checksum) return false;
  log_.last_skipped = number;
  log_.hints.reset();
  for (std::string_view items = hints->items; !items.empty();) {
    pass(log_.index.end());
    Owner owner;
    if (!log_.index.apply_hint(items, owner).empty()) return failed(errc::corrupt_data);
    log_.next_generation = std::max(log_.next_generation, owner.generation + 1);
  }
  if (log_.index.end() != reader.place()) return failed(errc::corrupt_data);
  return true;
}

/// Repeats the suspicion of an earlier start at its place, so that only later entries of a group end it.
void Replay::pass(const Place& place) {
  if (has_passed_tear_ || place < log_.bounds.torn_at) return;
  has_passed_tear_ = true;
  log_.index.suspect_all();
}

Expected<> Replay::check_groups() {
  for (const auto& [id, group] : log_.index.groups()) {
    LogIndex expected = next(group.state.start.index);
    bool is_whole = group.state_segment != 0;
    for (const Extent& extent : group.extents) is_whole &= std::exchange(expected, extent.end()) == extent.first;
    if (is_whole && expected == next(group.state.last().index)) continue;
    return failed(errc::corrupt_data,
                  fmt::format("{}: records of group {} are missing. They were in a file before this one",
                              directory_.segment_path(log_.bounds.first), id.value));
  }
  return {};
}

/// Accepts only a new log. That gets its superblock before its first segment, so segments without one have lost it.
Expected<> without_superblock(const Directory& directory, const FoundSuperblock& found,
                              const std::vector<std::uint64_t>& segments) {
  if (!found.superblock && !found.is_lost && segments.empty()) {
    const auto had_groups = has_manifest(directory);
    LIBRAFT_TRY(had_groups);
    if (!*had_groups) return {};
  }
  if (auto file = segments.empty() ? failed(errc::corrupt_data) : directory.open_segment(segments.back())) {
    // The version tells whether the files are those of another storage.
    const Place last{segments.back(), 0};
    SegmentReader reader(*file, last, 0);
    const auto head = reader.next();
    const auto known = head && is_head(*head) ? check_version(last, *head) : Expected<>{};
    if (!known.has_value()) return directory.at(last, known.error());
  }
  const std::string path = directory.path(kSuperblockPrefix) + "*";
  if (found.superblock) return failed(errc::identity_mismatch, path + ": the superblock belongs to another storage");
  return failed(errc::corrupt_data,
                path + ": both copies are damaged or missing, so nothing confirms that the log is complete");
}

}  // namespace

/// The superblock has the format of wal_storage, without a state of its own.
Superblock superblock_of(const Bounds& bounds, std::string appendix) {
  const SideState side{{}, {}, fixed_fields(bounds.torn_at.segment, bounds.torn_at.offset)};
  return {{}, {}, {}, {bounds.first, 0}, bounds.end, bounds.checksum, side, std::move(appendix)};
}

std::optional<Bounds> bounds_of(const FoundSuperblock& found) {
  const std::optional<Superblock>& known = found.superblock;
  if (!known || known->head.identity != Identity{} || known->begin.segment == 0) return std::nullopt;
  if (known->side.memo.size() != kPairBytes) return std::nullopt;
  FixedReader torn_at(known->side.memo);
  return Bounds{known->begin.segment, known->end, known->checksum, {torn_at.number(), torn_at.number()}};
}

std::string encode_segment_head(std::uint64_t next_generation) {
  return fixed_fields(kAlignedSharedLogVersion, next_generation);
}

Expected<> check_version(const Place& place, const Record& record) {
  if (place.offset != 0 && follows_head(record.type)) return {};
  if (place.offset != 0 || !is_head(record)) return unknown_type(record);
  const std::uint64_t version = base::get_number(record.data, 0);
  if (version == kSharedLogVersion || version == kAlignedSharedLogVersion) return {};
  if (version > kAlignedSharedLogVersion) return failed(errc::unsupported_version, explain_version(version));
  return failed(errc::unsupported_version,
                "the file belongs to a wal_storage. Choose another folder for the shared log");
}

std::uint64_t unused_generation(const Place& place, const Record& record) {
  return place.offset == 0 ? base::get_number(record.data, 8) : owner_of(record).generation + 1;
}

Expected<std::vector<std::string>> find_leftovers(const Directory& directory,
                                                  const std::vector<std::uint64_t>& segments, std::uint64_t first) {
  auto names = directory.temporary_files();
  for (const std::uint64_t number : segments) {
    if (names && number < first) names->push_back(segment_name(number));
  }
  return names;
}

Expected<Replayed> replay_log(const Directory& directory, const FoundSuperblock& found, const HintFiles* hint_files) {
  const auto segments = directory.segments();
  LIBRAFT_TRY(segments);
  const std::optional<Bounds> recorded = bounds_of(found);
  Replayed log;
  const auto replayed = recorded ? Replay(directory, *found.superblock, hint_files, log).run(*recorded, *segments)
                                 : without_superblock(directory, found, *segments);
  // Only the records themselves prove damage, and name its first place.
  if (error_of(replayed) == errc::corrupt_data && log.last_skipped != 0) return replay_log(directory, found, nullptr);
  LIBRAFT_TRY(replayed);
  auto leftovers = find_leftovers(directory, *segments, log.bounds.first);
  LIBRAFT_TRY(leftovers);
  log.scanned.leftovers = *std::move(leftovers);
  add_text(log.scanned.remarks, " ", found.remark());
  return log;
}

}  // namespace libraft::storage::shared
