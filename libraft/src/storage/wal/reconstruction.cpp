// The superblock names each entry up to its place. Behind it, damage cuts the records into stretches, and a gap between
// two of them can hide anything: entries, a truncation, a new start, a vote.
//
// Each stretch was once a part of the log. By Log Matching (§3.5), two entries of one term have only entries of this
// term between them, and the same entries before them. So if a stretch begins with a term that an older one has, the
// older one says what comes before it. The result is the newest stretch that reaches back to the start of the log.
#include "storage/wal/reconstruction.hpp"

#include <algorithm>
#include <map>
#include <span>
#include <utility>

namespace libraft::storage::wal {
namespace {

/// The ids of consecutive entries, from `first` on. Invariant: `runs` has the last entry of each term after `first`.
struct Stretch {
  LogId first;
  std::vector<LogId> runs;

  [[nodiscard]] LogId last() const { return runs.empty() ? first : runs.back(); }

  [[nodiscard]] std::optional<LogId> at(LogIndex index) const {
    if (index == first.index) return first;
    const auto run = std::partition_point(runs.begin(), runs.end(), [index](LogId id) { return id.index < index; });
    if (index < first.index || run == runs.end()) return std::nullopt;
    return LogId{index, run->term};
  }

  /// Adds the entries up to `id`, which all have its term.
  void extend(const LogId& id) {
    if (id.index <= last().index) return;
    if (runs.empty() || runs.back().term != id.term) runs.emplace_back();
    runs.back() = id;
  }

  /// `index` must not be before `first`.
  void cut_after(LogIndex index) {
    const auto kept = at(index);
    if (!kept) return;
    std::erase_if(runs, [index](const LogId& run) { return run.index >= index; });
    extend(*kept);
  }

  /// Makes `older` the beginning of this stretch. The entries between both must have the term of `first`.
  void prepend(Stretch older) {
    older.extend(first);
    for (const LogId& run : runs) older.extend(run);
    *this = std::move(older);
  }

  /// Takes the entries before `first` from `older`, if that has an entry of the same term.
  void connect(Stretch older) {
    if (older.first.index >= first.index) return;
    older.cut_after(first.index);
    while (!older.runs.empty() && older.last().term > first.term) older.runs.pop_back();
    if (older.last().term == first.term) prepend(std::move(older));
  }
};

bool is_newer(const HardState& a, const HardState& b) {
  return a.term > b.term || (a.term == b.term && a.vote && !b.vote);
}

/// Returns true if intact records prove that the log has taken another course than the superblock says. An older
/// release causes this when it takes a damaged end for a torn write.
bool contradicts(const IntactRecords& intact, const Superblock& superblock) {
  const IntactRecord* before = nullptr;
  for (const IntactRecord& record : intact.records) {
    if (record.end() == superblock.end) return record.checksum != superblock.checksum;
    if (record.place == superblock.end) return record.previous != superblock.checksum;
    if (record.place > superblock.end) return before != nullptr && record.previous == before->checksum;
    if (record.end() > superblock.end) return true;
    if (record.type == RecordType::hard_state && record.id.term > superblock.head.hard_state.term) return true;
    before = &record;
  }
  return false;
}

class Replay {
 public:
  Replay(const IntactRecords& intact, const FoundSuperblock& found, const std::optional<SnapshotMeta>& snapshot)
      : intact_(intact), found_(found), snapshot_(snapshot) {}

  Reconstruction run();

 private:
  void begin_at(const Superblock& superblock, std::span<const IntactRecord> before);
  [[nodiscard]] std::span<const IntactRecord> without_torn_write(std::span<const IntactRecord> records) const;
  void apply(const IntactRecord& record);
  void append(const IntactRecord& record);
  void truncate(LogIndex from);
  void start_after(const LogId& start);
  void set_hard_state(const HardState& hard_state);
  void remember(const IntactRecord& record);

  [[nodiscard]] Stretch choose_log();
  void judge_losses(const Stretch& log, bool ends_cleanly);
  [[nodiscard]] Reconstruction result(const Stretch& log);
  [[nodiscard]] std::vector<ConfigurationAt> configurations(const Stretch& log, const Configuration& genesis) const;

  const IntactRecords& intact_;
  const FoundSuperblock& found_;
  const std::optional<SnapshotMeta>& snapshot_;

  SegmentHead head_;  // without `last`
  LogLoss loss_;
  Place end_;                              // behind the last record so far
  std::optional<std::uint64_t> checksum_;  // of this record
  std::vector<Stretch> stretches_;         // the oldest first
  bool is_at_end_ = false;                 // the log ends where the last stretch ends
  std::optional<LogIndex> last_index_;     // otherwise, a truncation may have told where it ends
  std::vector<IntactRecord> entries_;      // the newest record of each index; ascending
  bool has_every_vote_ = false;            // the superblock was updated with each change of the hard state
  bool may_lack_vote_ = false;             // a gap follows the last record with a hard state
  Term newest_term_;                       // of all entries
};

Reconstruction Replay::run() {
  std::span<const IntactRecord> records = intact_.records;
  const std::optional<Superblock>& superblock = found_.superblock;
  head_ = superblock ? superblock->head : intact_.heads.begin()->second;
  if (superblock && !contradicts(intact_, *superblock)) {
    const auto is_before = [&superblock](const IntactRecord& record) { return record.place < superblock->end; };
    const auto count = static_cast<std::size_t>(std::count_if(records.begin(), records.end(), is_before));
    begin_at(*superblock, records.first(count));
    records = records.subspan(count);
  } else {
    head_.start = {};
    if (superblock)
      loss_ = {std::max(superblock->side.loss.last, superblock->head.last), superblock->side.loss.is_suspected};
  }
  for (const IntactRecord& record : without_torn_write(records)) apply(record);
  const Stretch log = choose_log();
  judge_losses(log, intact_.ends_cleanly && intact_.records.back().end() == end_);
  return result(log);
}

void Replay::begin_at(const Superblock& superblock, std::span<const IntactRecord> before) {
  for (const IntactRecord& record : before) {
    if (record.place >= superblock.begin) remember(record);
  }
  loss_ = superblock.side.loss;
  end_ = superblock.end;
  checksum_ = superblock.checksum;
  stretches_ = {{superblock.head.start, superblock.term_runs}};
  is_at_end_ = true;
  has_every_vote_ = true;
}

/// Leaves out the records behind damage in the last write, as open() does. They may never have been acknowledged.
std::span<const IntactRecord> Replay::without_torn_write(std::span<const IntactRecord> records) const {
  std::size_t count = records.size();
  for (std::size_t i = records.size(); i > 0 && !records[i - 1].begins_write; --i) {
    const Place before = i > 1 ? records[i - 2].end() : end_;
    if (before.segment != intact_.segments.back()) break;
    if (before != records[i - 1].place) count = i - 1;
  }
  return records.first(count);
}

// --- The records behind the superblock
// --------------------------------------------------------------------------------

void Replay::apply(const IntactRecord& record) {
  if (checksum_ != record.previous) {
    is_at_end_ = false;
    last_index_.reset();
    may_lack_vote_ = true;
  }
  checksum_ = record.checksum;
  end_ = record.end();
  remember(record);
  switch (record.type) {
    case RecordType::segment: {
      const SegmentHead& head = intact_.heads.at(record.place);
      set_hard_state(head.hard_state);
      head_.configuration = head.configuration;
      if (!is_at_end_ || stretches_.back().last() != head.last) stretches_.push_back({head.last, {}});
      is_at_end_ = true;
      return start_after(head.start);
    }
    case RecordType::hard_state:
      return set_hard_state(intact_.hard_states.at(record.place));
    case RecordType::truncation:
      return truncate(record.id.index);
    case RecordType::start:
      return start_after(record.id);
    case RecordType::noop:
    case RecordType::command:
    case RecordType::configuration:
      return append(record);
  }
}

void Replay::append(const IntactRecord& record) {
  const LogId id = record.id;
  if (id.index <= head_.start.index) return;
  if (id >= loss_.last) loss_.last = {};
  loss_.is_suspected = false;
  newest_term_ = std::max(newest_term_, id.term);
  if (!is_at_end_ || id.index != next(stretches_.back().last().index)) {
    is_at_end_ = false;
    truncate(id.index);
  }
  if (is_at_end_) return stretches_.back().extend(id);
  stretches_.push_back({id, {}});
  is_at_end_ = true;
}

void Replay::truncate(LogIndex from) {
  if (is_at_end_ && stretches_.back().first.index >= from) is_at_end_ = false;
  std::erase_if(stretches_, [from](const Stretch& stretch) { return stretch.first.index >= from; });
  for (Stretch& stretch : stretches_) stretch.cut_after(previous(from));
  last_index_ = previous(from);
  start_after(head_.start);
}

void Replay::start_after(const LogId& start) {
  if (start.index < head_.start.index) return;
  head_.start = start;
  const auto last = is_at_end_ ? stretches_.back().last().index : last_index_;
  if (last && *last <= start.index) {
    stretches_ = {{start, {}}};
    is_at_end_ = true;
  } else if (is_at_end_ && stretches_.back().first.index == next(start.index)) {
    stretches_.back().prepend({start, {}});
  }
}

void Replay::set_hard_state(const HardState& hard_state) {
  may_lack_vote_ = false;
  if (!is_newer(hard_state, head_.hard_state)) return;
  head_.hard_state = hard_state;
  has_every_vote_ = false;
}

/// An entry or a truncation supersedes the older records from its index on.
void Replay::remember(const IntactRecord& record) {
  const bool is_entry = is_entry_type(record.type);
  if (!is_entry && record.type != RecordType::truncation) return;
  while (!entries_.empty() && entries_.back().id.index >= record.id.index) entries_.pop_back();
  if (is_entry) entries_.push_back(record);
}

// --- The result ----------------------------------------------------------------------------------------------------

/// Returns the newest stretch that reaches back to the start of the log, or into the snapshot. Its `first` is the
/// start.
Stretch Replay::choose_log() {
  const LogId start = head_.start;
  LogId lost;
  Stretch log{start, {}};
  for (std::size_t i = stretches_.size(); i > 0; --i) {
    Stretch stretch = stretches_[i - 1];
    for (std::size_t older = i - 1; older > 0; --older) stretch.connect(stretches_[older - 1]);
    stretch.connect({start, {}});
    if (snapshot_ && stretch.first.index > snapshot_->last.index) stretch.connect({snapshot_->last, {}});
    const bool is_covered =
        snapshot_ && (stretch.first.index < snapshot_->last.index || stretch.first == snapshot_->last);
    if (stretch.first.index > start.index ? is_covered : stretch.at(start.index) == start) {
      log = std::move(stretch);
      break;
    }
    if (stretch.first.index > start.index) lost = std::max(lost, stretch.last());
  }
  if (log.first.index < start.index) log.first = start;
  std::erase_if(log.runs, [&start](const LogId& run) { return run.index <= start.index; });
  loss_.last = std::max(loss_.last, lost);
  return log;
}

void Replay::judge_losses(const Stretch& log, bool ends_cleanly) {
  if (log.last() >= loss_.last) loss_.last = {};
  // Damage that reaches the end may have destroyed any number of later writes.
  if (!ends_cleanly || !is_at_end_ || found_.is_lost) loss_.is_suspected = true;
  if (newest_term_ > head_.hard_state.term) has_every_vote_ = false;
  if (has_every_vote_ || (!may_lack_vote_ && ends_cleanly)) return;
  // The node may have voted in a record that is lost. A vote for itself keeps it from voting again in this term.
  loss_.is_suspected = true;
  if (newest_term_ > head_.hard_state.term) head_.hard_state = {newest_term_, std::nullopt};
  if (!head_.hard_state.vote && head_.hard_state.term != Term{}) head_.hard_state.vote = head_.identity.node;
}

Reconstruction Replay::result(const Stretch& log) {
  Reconstruction made;
  made.genesis =
      found_.superblock ? found_.superblock->side.genesis : intact_.heads.begin()->second.configuration.value;
  // Without the snapshot, only the compacted records may know the members at the start of the log.
  for (const IntactRecord& entry : entries_) {
    const bool is_newer_than_head = entry.id.index > head_.configuration.at.index;
    if (entry.type == RecordType::configuration && entry.id.index <= log.first.index && is_newer_than_head) {
      head_.configuration = {entry.id, intact_.configurations.at(entry.place)};
    }
  }
  std::erase_if(entries_, [&log](const IntactRecord& entry) {
    return entry.id.index <= log.first.index || log.at(entry.id.index) != entry.id;
  });
  RecoveredState& state = made.state;
  LogIndex known = log.first.index;
  for (const IntactRecord& entry : entries_) {
    if (entry.id.index != next(known)) made.unreadable.push_back({next(known), previous(entry.id.index)});
    known = entry.id.index;
    state.log_bytes += entry.bytes;
  }
  if (known < log.last().index) made.unreadable.push_back({next(known), log.last().index});
  state.identity = head_.identity;
  state.hard_state = head_.hard_state;
  state.start = log.first;
  state.last = log.last();
  state.term_runs = log.runs;
  state.configurations = configurations(log, made.genesis);
  state.snapshot = snapshot_;
  state.loss = loss_;
  if (found_.superblock) state.memo = found_.superblock->side.memo;
  made.entries = std::move(entries_);
  return made;
}

std::vector<ConfigurationAt> Replay::configurations(const Stretch& log, const Configuration& genesis) const {
  std::vector<ConfigurationAt> all{snapshot_ ? snapshot_->configuration : head_.configuration};
  if (!snapshot_ && log.first.index == LogIndex{} && all.front().at.index != LogIndex{}) all.front() = {{}, genesis};
  const LogIndex covered = std::max(snapshot_ ? snapshot_->last.index : all.front().at.index, log.first.index);
  std::map<LogIndex, ConfigurationAt> later;
  if (found_.superblock) {
    for (const ConfigurationAt& listed : found_.superblock->configurations) {
      if (log.at(listed.at.index) == listed.at) later[listed.at.index] = listed;
    }
  }
  for (const IntactRecord& entry : entries_) {
    later.erase(entry.id.index);
    if (entry.type != RecordType::configuration) continue;
    later[entry.id.index] = {entry.id, intact_.configurations.at(entry.place)};
  }
  for (auto each = later.upper_bound(covered); each != later.end(); ++each) all.push_back(std::move(each->second));
  return all;
}

}  // namespace

Reconstruction reconstruct(const IntactRecords& intact, const FoundSuperblock& found,
                           const std::optional<SnapshotMeta>& snapshot) {
  return Replay(intact, found, snapshot).run();
}

}  // namespace libraft::storage::wal
