// The salvage reads the segments three times: to find the damage, to learn the states of the groups from the records
// behind the superblock, and to find an intact record for each entry that these states name.
#include "storage/shared/log_salvage.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "base/printable.hpp"
#include "storage/shared/manifest.hpp"

namespace libraft::storage::shared {
namespace {

/// The index has an element for each number up to that of the last file, whose name may be garbage.
constexpr std::uint64_t kSalvagedSegmentsMax = 1u << 22;

// --- The states behind the superblock --------------------------------------------------------------------------------

/// Carries the states of the manifest through the intact records behind it. It reads no files.
///
/// A gap between these records has no vote, no truncation and no rebuild, because the log writes its superblock before
/// it acknowledges those. But a gap can hide entries of any group. By Log Matching (§3.5), two entries of one term have
/// only entries of this term between them. So the next intact record of a group mostly tells what the group has lost.
///
/// Invariant: the log of each group is a prefix of its real log. If it is shorter, its loss says so.
class LateStates {
 public:
  explicit LateStates(ListedGroups at_superblock) : groups_(std::move(at_superblock)) {}

  /// Notes that records may be missing here.
  void add_gap() { ++gaps_; }
  /// Applies the next intact record. Returns what is wrong with it, or an empty string.
  [[nodiscard]] std::string_view apply(RecordType type, const Owner& owner, std::string_view data);
  [[nodiscard]] ListedGroups finish() &&;

 private:
  struct Evidence {
    std::uint64_t gaps = 0;  ///< before the last record that has shown where the log of the group ends
    std::vector<StoredConfiguration> configurations;  ///< of all intact entries, also of those without a known place
  };

  [[nodiscard]] std::string_view apply_state(const Owner& owner, std::string_view data);
  [[nodiscard]] std::string_view apply_change(GroupState& state, Evidence& evidence);

  ListedGroups groups_;
  std::map<GroupId, Evidence> evidence_;
  std::uint64_t gaps_ = 0;
  Change change_;  // of the current record
};

std::string_view LateStates::apply(RecordType type, const Owner& owner, std::string_view data) {
  if (type == kStateRecord) return apply_state(owner, data);
  const auto found = groups_.find(owner.group);
  // A gap has the format of this group. It has never stored a term, so it has promised nothing.
  if (found == groups_.end() || found->second.generation != owner.generation) return {};
  if (type == kRemovalRecord) {
    groups_.erase(found);
    return {};
  }
  if (!decode_change(data, change_)) return kInvalidRecord;
  Evidence& evidence = evidence_[owner.group];
  for (const EntryView& entry : change_.entries) {
    if (entry.kind == EntryKind::configuration) evidence.configurations.push_back({entry.id, std::string(entry.data)});
  }
  return type == kCopyRecord ? std::string_view() : apply_change(found->second.state, evidence);
}

std::string_view LateStates::apply_state(const Owner& owner, std::string_view data) {
  GroupState state;
  if (!decode_state(data, state)) return kInvalidRecord;
  ListedGroup& group = groups_[owner.group];
  if (group.generation > owner.generation ||
      (group.generation == owner.generation && group.state.identity != state.identity)) {
    return "the record belongs to another log than the superblock";
  }
  group = {owner.generation, std::move(state)};
  evidence_[owner.group] = {gaps_, {}};
  return {};
}

std::string_view LateStates::apply_change(GroupState& state, Evidence& evidence) {
  if (change_.hard_state) state.hard_state = *change_.hard_state;
  if (change_.truncate_from) state.truncate(*change_.truncate_from);
  if (change_.new_start) state.start_after(*change_.new_start);
  if (!change_.entries.empty()) {
    const LogId first = change_.entries.front().id;
    const LogId last = state.last();
    if (first.index <= last.index) return "the entries do not continue the log of their group";
    if (first.index == next(last.index) || first.term == last.term) {
      for (const EntryView& entry : change_.entries) state.append(entry);
    } else {
      state.loss.last = std::max(state.loss.last, change_.entries.back().id);
    }
    evidence.gaps = gaps_;
    // Behind a gap, the memo that has taken an earlier suspicion over may be lost.
    if (gaps_ == 0) state.loss.is_suspected = false;
  }
  if (state.last() >= state.loss.last) state.loss.last = {};
  return {};
}

ListedGroups LateStates::finish() && {
  for (auto& [id, group] : groups_) {
    GroupState& state = group.state;
    Evidence& evidence = evidence_[id];
    if (evidence.gaps != gaps_) state.loss.is_suspected = true;
    for (StoredConfiguration& seen : evidence.configurations) {
      const auto is_before = [&seen](const StoredConfiguration& each) { return each.at.index < seen.at.index; };
      const auto at = std::partition_point(state.configurations.begin(), state.configurations.end(), is_before);
      const bool is_listed = at != state.configurations.end() && at->at == seen.at;
      if (!is_listed && state.has_entry(seen.at)) state.configurations.insert(at, std::move(seen));
    }
  }
  return std::move(groups_);
}

// --- The log -------------------------------------------------------------------------------------------------------

class LogSalvage {
 public:
  LogSalvage(const Directory& directory, const Bounds& recorded) : directory_(directory), recorded_(recorded) {}

  /// `appendix` is that of the superblock.
  Expected<Replayed> run(std::string_view appendix);

 private:
  Expected<> find_damage();
  Expected<> examine(const Place& place, const Record& record);
  void note_damage(const Place& from);
  Expected<ListedGroups> follow_states(ListedGroups at_superblock);
  Expected<> locate_entries(ListedGroups& groups);
  /// Visits the intact records from `from` up to a torn write.
  Expected<> walk_log(const Place& from, const IntactVisitor& visit);

  const Directory& directory_;
  const Bounds recorded_;
  Replayed log_;
  std::vector<std::uint64_t> segments_;  // that exist
  std::uint64_t last_segment_ = 0;

  // The results of find_damage().
  Place end_;                              // behind the last intact record
  std::optional<std::uint64_t> checksum_;  // of that record
  std::optional<Place> torn_from_;         // the first record behind damage in the last write
};

Expected<Replayed> LogSalvage::run(std::string_view appendix) {
  auto listed = read_manifest(directory_, appendix);
  LIBRAFT_TRY(listed);
  log_.next_generation = listed->next_generation;
  auto segments = directory_.segments();
  LIBRAFT_TRY(segments);
  auto leftovers = find_leftovers(directory_, *segments, recorded_.first);
  LIBRAFT_TRY(leftovers);
  log_.scanned.leftovers = *std::move(leftovers);
  segments_ = *std::move(segments);

  LIBRAFT_TRY(find_damage());
  auto groups = follow_states(std::move(listed->groups));
  LIBRAFT_TRY(groups);
  LIBRAFT_TRY(locate_entries(*groups));
  log_.scanned.file_size = log_.scanned.end.offset;
  // No record has the checksum zero. So each start comes here again until the old segments are gone, even if the
  // damage has vanished, and never takes the records of a torn write for valid ones.
  log_.bounds = {recorded_.first, {last_segment_ + 1, 0}, 0, recorded_.torn_at};
  log_.is_salvaged = true;
  return std::move(log_);
}

Expected<> LogSalvage::find_damage() {
  last_segment_ = std::max({recorded_.first, recorded_.end.segment, segments_.empty() ? 0 : segments_.back()});
  if (last_segment_ - recorded_.first >= kSalvagedSegmentsMax) {
    return directory_.at({last_segment_, 0}, {errc::corrupt_data, "the log cannot have reached this file"});
  }
  const auto visit = [this](const Place& place, const Record& record) { return examine(place, record); };
  for (std::uint64_t number = recorded_.first; number <= last_segment_; ++number) {
    const bool exists = std::binary_search(segments_.begin(), segments_.end(), number);
    if (exists) LIBRAFT_TRY(visit_intact_records(directory_, number, visit));
    log_.index.add_segment(number, end_.segment == number ? end_.offset : 0);
  }
  return {};
}

Expected<> LogSalvage::examine(const Place& place, const Record& record) {
  const Place end{place.segment, place.offset + record.bytes};
  LIBRAFT_TRY(check_version(place, record));
  if (place < recorded_.end && end >= recorded_.end &&
      (end != recorded_.end || record.checksum != recorded_.checksum)) {
    return failed(errc::corrupt_data, "the record belongs to another log than the superblock");
  }
  log_.next_generation = std::max(log_.next_generation, unused_generation(place, record));

  const bool follows = checksum_ ? record.previous == *checksum_ : place == Place{recorded_.first, 0};
  if (!follows) note_damage(end_.segment == place.segment || place.offset == 0 ? end_ : Place{place.segment, 0});
  if (shows_alignment(record)) log_.scanned.layout = Layout::aligned;
  // As after a crash, the records behind damage in the last write do not count. It may never have been acknowledged.
  if (record.begins_write) {
    torn_from_.reset();
  } else if (!follows && !torn_from_ && place > recorded_.end) {
    torn_from_ = place;
  }
  if (record.begins_write) log_.scanned.unsure_from = place.offset;
  if (record.begins_write || place == log_.scanned.end) log_.scanned.end = end;
  end_ = end;
  checksum_ = record.checksum;
  return {};
}

void LogSalvage::note_damage(const Place& from) {
  std::string name = segment_name(from.segment);
  std::vector<DamagedFile>& damaged = log_.damaged_files;
  if (damaged.empty() || damaged.back().name != name) damaged.push_back({std::move(name), from.offset});
}

Expected<ListedGroups> LogSalvage::follow_states(ListedGroups at_superblock) {
  LateStates states(std::move(at_superblock));
  std::uint64_t checksum = recorded_.checksum;
  const auto visit = [&](const Place& place, const Record& record) {
    if (record.previous != std::exchange(checksum, record.checksum)) states.add_gap();
    if (place.offset == 0 || record.type == kPaddingRecord) return Expected<>{};
    const std::string_view problem = states.apply(record.type, owner_of(record), record.data);
    return problem.empty() ? Expected<>{} : failed(errc::corrupt_data, std::string(problem));
  };
  LIBRAFT_TRY(walk_log(recorded_.end, visit));
  const bool lacks_end = torn_from_ || end_ < recorded_.end || end_.segment != last_segment_;
  const auto is_clean = lacks_end ? false : ends_cleanly(directory_, end_, log_.scanned.layout);
  LIBRAFT_TRY(is_clean);
  if (!*is_clean) {
    note_damage(end_);
    states.add_gap();
  }
  return std::move(states).finish();
}

Expected<> LogSalvage::locate_entries(ListedGroups& groups) {
  for (auto& [id, group] : groups) log_.index.restore({id, group.generation}, std::move(group.state));
  const auto visit = [this](const Place& place, const Record& record) {
    if (record.type == kChangeRecord || record.type == kCopyRecord) log_.index.locate(place, record);
    return Expected<>{};
  };
  LIBRAFT_TRY(walk_log({recorded_.first, 0}, visit));
  log_.damaged_groups = log_.index.fill_holes();
  return {};
}

Expected<> LogSalvage::walk_log(const Place& from, const IntactVisitor& visit) {
  const Place to = torn_from_.value_or(end_);
  const auto visit_between = [&](const Place& place, const Record& record) {
    return place >= from && place < to ? visit(place, record) : Expected<>{};
  };
  for (const std::uint64_t number : segments_) {
    if (number < std::max(from.segment, recorded_.first) || number > to.segment) continue;
    LIBRAFT_TRY(visit_intact_records(directory_, number, visit_between));
  }
  return {};
}

}  // namespace

Expected<Replayed> replay_or_salvage(const Directory& directory, const FoundSuperblock& found,
                                     const HintFiles* hint_files) {
  auto log = replay_log(directory, found, hint_files);
  const std::optional<Bounds> recorded = bounds_of(found);
  if (error_of(log) != errc::corrupt_data || !recorded) return log;
  const std::string damage = reason_of(log);
  log = LogSalvage(directory, *recorded).run(found.superblock->appendix);
  if (!log) return failed(error_of(log), damage + ". The log cannot be salvaged. " + reason_of(log));
  const auto& groups = log->index.groups();
  const auto unsure =
      std::count_if(groups.begin(), groups.end(), [](const auto& each) { return each.second.state.loss != LogLoss{}; });
  log->damage = damage;
  log->scanned.remarks = fmt::format(
      "{}. The log keeps what is intact. Of {}, {} must repair entries, and {} may have lost the end of their "
      "log. Check the disk.",
      damage, base::counted(groups.size(), "group"), log->damaged_groups.size(), unsure);
  return log;
}

}  // namespace libraft::storage::shared
