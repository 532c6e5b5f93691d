// The salvage reads the segments three times: to find the damage, to learn the states of the groups from the records
// behind the mark, and to find an intact record for each entry that these states name.
#include "storage/shared/log_salvage.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "base/little_endian.hpp"
#include "storage/segment/fault.hpp"
#include "storage/segment/salvage.hpp"
#include "storage/shared/group_manifest.hpp"
#include "storage/shared/late_states.hpp"
#include "storage/wal/intact_records.hpp"
#include "storage/wal/log_scan.hpp"

namespace libraft::shared {
namespace {

/// The index has an element for each number up to that of the last file, whose name may be garbage.
constexpr std::uint64_t kSalvagedSegmentsMax = 1u << 22;

class LogSalvage {
 public:
  LogSalvage(FileSystem& files, const std::string& folder) : files_(files), folder_(folder) {}

  Result<Replayed> run(wal::MarkFiles& marks);
  /// A sentence about the error of run(). Empty if that of replay_log() says everything.
  [[nodiscard]] const std::string& obstacle() const { return obstacle_; }

 private:
  std::error_code find_files();
  std::error_code find_damage();
  std::error_code examine(const wal::Place& place, const wal::Record& record);
  void note_damage(const wal::Place& from);
  Result<bool> ends_cleanly();
  Result<ListedGroups> follow_states(ListedGroups at_mark);
  std::error_code locate_entries(ListedGroups& groups);

  /// Visits the intact records of one segment. A missing file has none.
  std::error_code walk(std::uint64_t segment, const wal::IntactVisitor& visit);
  /// Visits the intact records of groups, and the first ones of segments, from `from` up to a torn write.
  std::error_code walk_log(const wal::Place& from, const wal::IntactVisitor& visit);

  [[nodiscard]] std::string path(std::uint64_t segment) const { return folder_ + "/" + wal::segment_name(segment); }
  std::error_code fail(const wal::Place& place, std::error_code error, std::string_view what) {
    obstacle_ = fmt::format("{}: byte {}: {}", path(place.segment), place.offset, what);
    return error;
  }

  FileSystem& files_;
  const std::string& folder_;
  std::string obstacle_;
  Replayed log_;
  Bounds marked_;
  std::vector<std::uint64_t> segments_;  // that exist
  std::uint64_t last_segment_ = 0;

  // The results of find_damage().
  wal::Place end_;                         // behind the last intact record
  std::optional<std::uint64_t> checksum_;  // of that record
  std::optional<wal::Place> torn_from_;    // the first record behind damage in the last write
};

Result<Replayed> LogSalvage::run(wal::MarkFiles& marks) {
  const auto found = marks.read(obstacle_);
  if (!found) return found.error();
  const std::optional<Bounds> marked = found->mark ? bounds_of(*found->mark) : std::nullopt;
  if (!marked) return errc::corrupt_data;
  marked_ = *marked;
  auto roster = read_roster(files_, folder_, found->mark->appendix, obstacle_);
  if (!roster) return roster.error();
  log_.next_generation = roster->next_generation;

  if (const auto error = find_files()) return error;
  if (const auto error = find_damage()) return error;
  auto groups = follow_states(std::move(roster->groups));
  if (!groups) return groups.error();
  if (const auto error = locate_entries(*groups)) return error;
  // No record has the checksum zero. So each start comes here again until the old segments are gone, even if the
  // damage has vanished, and never takes the records of a torn write for valid ones.
  log_.bounds = {marked_.first, {last_segment_ + 1, 0}, 0, marked_.torn_at};
  log_.is_salvaged = true;
  return std::move(log_);
}

std::error_code LogSalvage::find_files() {
  auto segments = wal::list_segments(files_, folder_);
  auto leftovers = segments ? find_leftovers(files_, folder_, marked_.first) : segments.error();
  if (!leftovers) {
    obstacle_ = folder_ + ": " + leftovers.error().message();
    return leftovers.error();
  }
  log_.leftovers = *std::move(leftovers);
  segments_ = *std::move(segments);
  last_segment_ = std::max({marked_.first, marked_.end.segment, segments_.empty() ? 0 : segments_.back()});
  if (last_segment_ - marked_.first < kSalvagedSegmentsMax) return {};
  return fail({last_segment_, 0}, errc::corrupt_data, "the log cannot have reached this file");
}

// --- The damage ----------------------------------------------------------------------------------------------------

std::error_code LogSalvage::find_damage() {
  for (std::uint64_t number = marked_.first; number <= last_segment_; ++number) {
    const auto error = walk(number, [this](const auto& place, const auto& record) { return examine(place, record); });
    if (error) return error;
    log_.index.add_segment(number, end_.segment == number ? end_.offset : 0);
  }
  return {};
}

std::error_code LogSalvage::examine(const wal::Place& place, const wal::Record& record) {
  const wal::Place end{place.segment, place.offset + record.bytes};
  if (std::string problem = version_problem(place, record); !problem.empty()) {
    return fail(place, errc::unsupported_version, problem);
  }
  if (place < marked_.end && end >= marked_.end && (end != marked_.end || record.checksum != marked_.checksum)) {
    return fail(place, errc::corrupt_data, "the record belongs to another log than the mark");
  }
  const std::uint64_t unused = place.offset == 0 ? base::get_number(record.data, 8) : record.id.term.value + 1;
  log_.next_generation = std::max(log_.next_generation, unused);

  const bool follows = checksum_ ? record.previous == *checksum_ : place == wal::Place{marked_.first, 0};
  if (!follows) note_damage(end_.segment == place.segment || place.offset == 0 ? end_ : wal::Place{place.segment, 0});
  if (wal::shows_alignment(record)) log_.layout = wal::Layout::aligned;
  // As after a crash, the records behind damage in the last write do not count. It may never have been acknowledged.
  if (record.begins_write) {
    torn_from_.reset();
  } else if (!follows && !torn_from_ && place > marked_.end) {
    torn_from_ = place;
  }
  if (record.begins_write) log_.last_write = place.offset;
  if (record.begins_write || place == log_.last_write_end) log_.last_write_end = end;
  end_ = end;
  checksum_ = record.checksum;
  return {};
}

void LogSalvage::note_damage(const wal::Place& from) {
  std::string name = wal::segment_name(from.segment);
  std::vector<wal::DamagedFile>& damaged = log_.damaged_files;
  if (damaged.empty() || damaged.back().name != name) damaged.push_back({std::move(name), from.offset});
}

/// Zeros or end markers follow each write. Any other end, and one before the mark, may have destroyed later writes.
Result<bool> LogSalvage::ends_cleanly() {
  if (torn_from_ || end_ < marked_.end || end_.segment != last_segment_) return false;
  const auto file = wal::open_damaged(files_, path(end_.segment));
  const auto is_clean = file ? wal::is_clean_end(**file, end_, log_.layout) : file.error();
  if (!is_clean) return fail(end_, is_clean.error(), is_clean.error().message());
  return is_clean;
}

// --- The groups ----------------------------------------------------------------------------------------------------

Result<ListedGroups> LogSalvage::follow_states(ListedGroups at_mark) {
  LateStates states(std::move(at_mark));
  std::uint64_t checksum = marked_.checksum;
  const auto error = walk_log(marked_.end, [&](const wal::Place& place, const wal::Record& record) {
    if (record.previous != std::exchange(checksum, record.checksum)) states.add_gap();
    if (place.offset == 0 || record.type == wal::kPaddingRecord) return std::error_code{};
    const std::string_view problem = states.apply(record.type, owner_of(record), record.data);
    return problem.empty() ? std::error_code{} : fail(place, errc::corrupt_data, problem);
  });
  if (error) return error;
  const auto is_clean = ends_cleanly();
  if (!is_clean) return is_clean.error();
  if (!*is_clean) {
    note_damage(end_);
    states.add_gap();
  }
  return std::move(states).finish();
}

std::error_code LogSalvage::locate_entries(ListedGroups& groups) {
  for (auto& [id, group] : groups) log_.index.restore({id, group.generation}, std::move(group.state));
  const auto error = walk_log({marked_.first, 0}, [this](const wal::Place& place, const wal::Record& record) {
    if (record.type == kChangeRecord || record.type == kCopyRecord) log_.index.locate(place, record);
    return std::error_code{};
  });
  if (!error) log_.damaged_groups = log_.index.fill_holes();
  return error;
}

// --- Reading -------------------------------------------------------------------------------------------------------

std::error_code LogSalvage::walk(std::uint64_t segment, const wal::IntactVisitor& visit) {
  if (!std::binary_search(segments_.begin(), segments_.end(), segment)) return {};
  const auto file = wal::open_damaged(files_, path(segment));
  const auto size = file ? (*file)->size() : file.error();
  if (wal::as_damage(size.error()) == errc::corrupt_data) return {};
  const std::error_code error = size ? wal::visit_intact_records(**file, *size, segment, visit) : size.error();
  if (error && obstacle_.empty()) obstacle_ = path(segment) + ": " + error.message();
  return error;
}

std::error_code LogSalvage::walk_log(const wal::Place& from, const wal::IntactVisitor& visit) {
  const wal::Place to = torn_from_.value_or(end_);
  for (std::uint64_t number = std::max(from.segment, marked_.first); number <= to.segment; ++number) {
    const auto error = walk(number, [&](const wal::Place& place, const wal::Record& record) {
      return place >= from && place < to ? visit(place, record) : std::error_code{};
    });
    if (error) return error;
  }
  return {};
}

}  // namespace

Result<Replayed> salvage_log(FileSystem& files, const std::string& folder, wal::MarkFiles& marks, std::string& why) {
  LogSalvage salvage(files, folder);
  auto log = salvage.run(marks);
  if (!log) {
    if (!salvage.obstacle().empty()) why += ". The log cannot be salvaged. " + salvage.obstacle();
    return log;
  }
  const auto& groups = log->index.groups();
  const auto unsure =
      std::count_if(groups.begin(), groups.end(), [](const auto& each) { return each.second.state.loss != LogLoss{}; });
  log->remarks = fmt::format(
      "{}. The log keeps what is intact. Of {} groups, {} must repair entries, and {} may have lost the end of their "
      "log. Check the disk.",
      why, groups.size(), log->damaged_groups.size(), unsure);
  return log;
}

}  // namespace libraft::shared
