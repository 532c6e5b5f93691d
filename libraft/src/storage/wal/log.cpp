#include "storage/wal/log.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace libraft::storage::wal {
namespace {

constexpr std::uint64_t kWriteBytesMax = 2u << 30;
/// Removing a large file takes time, so a write never removes many.
constexpr int kRemovalsMax = 4;
/// A SegmentIndex has a place for each such part of the log, or for each block of a reader if that is more.
constexpr std::uint64_t kIndexParts = 256;

/// `term_runs` must reach the entry.
Term term_in(const std::vector<LogId>& term_runs, LogIndex index) {
  const auto is_before = [index](const LogId& run) { return run.index < index; };
  return std::partition_point(term_runs.begin(), term_runs.end(), is_before)->term;
}

}  // namespace

// --- Opening -------------------------------------------------------------------------------------------------------

Expected<> Log::create(const SegmentHead& head) {
  state_ = {};
  state_.head = head;
  return append({}, true);
}

Expected<> Log::resume(LogScan& scan) {
  state_ = std::move(scan.state);
  segments_ = std::move(scan.segments);
  return writer_.resume(scan.log);
}

// --- Writing -------------------------------------------------------------------------------------------------------

/// Calls `visit(type, id, data)` for each record that stores a part of the batch.
template <class Visit>
void Log::for_each_record(const WriteBatch& batch, Visit visit) const {
  const bool truncates = batch.truncate_from && *batch.truncate_from <= state_.head.last.index;
  const bool moves_start = batch.new_start && *batch.new_start != state_.head.start;
  if (batch.hard_state) {
    const std::optional<NodeId>& vote = batch.hard_state->vote;
    visit(RecordType::hard_state, LogId{{}, batch.hard_state->term}, vote ? fixed_fields(vote->value) : "");
  }
  if (truncates) visit(RecordType::truncation, LogId{*batch.truncate_from, {}}, std::string_view{});
  if (moves_start) visit(RecordType::start, *batch.new_start, std::string_view{});
  for (const Entry& entry : batch.entries) {
    visit(static_cast<RecordType>(entry.kind), entry.id, entry.data.view());
  }
}

Expected<> Log::write(const WriteBatch& batch) {
  padding_bytes_ = 0;
  std::uint64_t needed = 0;
  for_each_record(batch,
                  [&needed](RecordType, const LogId&, std::string_view data) { needed += record_bytes(data.size()); });
  if (needed == 0) return {};
  if (needed > kWriteBytesMax) return failed(errc::message_too_large, "a write has more than 2 GiB");
  LIBRAFT_TRY(append(batch, !writer_.fits(needed)));
  return remove_compacted_segments(kRemovalsMax);
}

Expected<> Log::append(const WriteBatch& batch, bool begins_segment) {
  Place at;
  const auto add_records = [&](WriteEncoder& encoder) {
    at = encoder.end();
    for_each_record(batch,
                    [&](RecordType type, const LogId& id, std::string_view data) { encoder.add(type, id, data); });
  };
  LIBRAFT_TRY(begins_segment ? writer_.create(writer_.end().segment + 1, encode_head(state_.head), add_records)
                             : writer_.append(std::cref(add_records)));  // a copy would allocate
  commit(batch, at);
  return {};
}

/// The node keeps room for its next snapshot. Files that wait for their removal must not make it refuse commands.
Result<std::uint64_t> Log::free_bytes(std::uint64_t snapshot_bytes) {
  const auto free = directory_.files().free_bytes(directory_.path());
  if (!free || (*free - std::min(*free, 2 * snapshot_bytes)) / kFilesInFreeSpace >= segment_bytes_) return free;
  // No further write may come that would do it.
  if (const auto error = error_of(remove_compacted_segments(static_cast<int>(segments_.size())))) return error;
  retired_.remove_surplus();
  if (*free / kFilesInFreeSpace < segment_bytes_) retired_.remove_spares();
  return directory_.files().free_bytes(directory_.path());
}

/// Applies a durable batch, whose first record is at `at`, to the state.
void Log::commit(const WriteBatch& batch, Place at) {
  const std::lock_guard lock(mutex_);
  if (segments_.empty() || segments_.back().number != at.segment) segments_.push_back({at.segment, 0, {}});
  Segment& segment = segments_.back();
  for_each_record(batch, [&](RecordType type, const LogId& id, std::string_view data) {
    switch (type) {
      case RecordType::segment:
        break;
      case RecordType::hard_state:
        state_.head.hard_state = *batch.hard_state;
        break;
      case RecordType::truncation:
        state_.truncate(id.index);
        ++removals_;
        break;
      case RecordType::start:
        state_.start_after(id);
        ++removals_;
        break;
      case RecordType::configuration:
        static_cast<void>(state_.configurations.add(id, Bytes(data)));  // valid, see broken_rule()
        [[fallthrough]];
      case RecordType::noop:
      case RecordType::command:
        state_.append(id, at);
        segment.last_entry = std::max(segment.last_entry, id.index);
        break;
    }
    at.offset += record_bytes(data.size());
  });
  segment.end = writer_.end().offset;
  padding_bytes_ = segment.end - at.offset;
}

/// The scrub does not read a removed segment, so a power failure must not bring it back: it may have damage that a lazy
/// start has skipped. If a removal fails, the next start finds the file, and its first write removes it.
Expected<> Log::remove_compacted_segments(int count_max) {
  int count = 0;
  for (; count < count_max && segments_.size() > 1; ++count) {
    if (segments_.front().last_entry > state_.head.start.index) break;
    const std::uint64_t old = segments_.front().number;
    {
      const std::lock_guard lock(mutex_);
      segments_.pop_front();  // first, so that a scrub that misses the file knows why
    }
    retired_.add_segment(old);
  }
  return count == 0 ? Expected<>{} : with_path(directory_.path(), directory_.sync());
}

// --- Reading -------------------------------------------------------------------------------------------------------

Superblock Log::manifest(const SideState& side) const {
  const std::lock_guard lock(mutex_);
  return state_.manifest(writer_.end(), writer_.checksum(), side);
}

SegmentIndex Log::index() const {
  const std::uint64_t distance = std::max(bytes() / kIndexParts, kBlockBytes);
  const std::lock_guard lock(mutex_);
  return {segments_, writer_.last_record(), state_.marks.outline(distance)};
}

std::uint64_t Log::bytes() const {
  const std::lock_guard lock(mutex_);
  const auto marks = state_.marks.between(next(state_.head.start.index), next(state_.head.start.index));
  if (marks.empty()) return 0;
  std::uint64_t bytes = 0;
  for (const Segment& segment : segments_) {
    if (segment.number >= marks.front().file) bytes += segment.end;
  }
  return bytes - marks.front().offset;
}

std::vector<Place> Log::segment_ends() const {
  const std::lock_guard lock(mutex_);
  std::vector<Place> ends;
  for (const Segment& segment : segments_) ends.push_back({segment.number, segment.end});
  return ends;
}

Result<Log::Located> Log::locate(LogIndex first, LogIndex last) const {
  const std::lock_guard lock(mutex_);
  if (first <= state_.head.start.index) return errc::compacted;
  if (last > state_.head.last.index || first > last) return errc::unavailable;
  const auto run_of = [&runs = state_.term_runs](LogIndex index) {
    return std::partition_point(runs.begin(), runs.end(), [index](const LogId& run) { return run.index < index; });
  };
  return Located{state_.marks.between(first, last), {run_of(first), run_of(last) + 1}, removals_};
}

/// After a removal, the place may be that of an entry which is no longer in the log.
void Log::refine(const Located& located, const EntryMarks::Mark& entry) {
  const std::lock_guard lock(mutex_);
  if (located.removals == removals_) state_.marks.refine(entry);
}

Expected<std::vector<Entry>> Log::read(LogIndex first, LogIndex last, std::size_t bytes_max) {
  const auto located = locate(first, last);
  if (!located) return failed(located.error());
  const std::vector<EntryMarks::Mark>& marks = located->marks;
  // A compaction may have removed the segment since we looked, and the file may be in use again.
  const auto unless_gone = [&](const std::unexpected<Failure>& failure) {
    const std::error_code gone = locate(first, last).error();
    return gone ? failed(gone) : failure;
  };

  std::vector<Entry> entries;
  std::size_t bytes = 0;
  InputFile file;
  std::optional<SegmentReader> reader;
  LogIndex index = marks.front().index;
  for (std::size_t i = 0; i < marks.size(); ++i) {
    const Place from{marks[i].file, marks[i].offset};
    if (reader && reader->place().segment == from.segment) {
      reader->skip_to(from.offset);
    } else {
      auto opened = directory_.open_segment(from.segment);
      if (!opened) return unless_gone(std::unexpected(opened.error()));
      file = *std::move(opened);
      reader.emplace(file, from);
    }
    const LogIndex end = i + 1 < marks.size() ? marks[i + 1].index : next(last);
    for (std::uint64_t marked = from.offset; index < end;) {
      const Place place = reader->place();
      const auto record = reader->next();
      if (!record && record.error() != errc::corrupt_data) {
        return unless_gone(directory_.unreadable(place, record.error()));
      }
      // A start may have skipped the record, and a write that the disk has lost can leave an intact older one.
      const auto is_expected = [&](const LogId& id) {
        return id.index == index && (index < first || id.term == term_in(located->term_runs, index));
      };
      if (!record || (record->is_entry() && !is_expected(record->id))) {
        const auto damage = directory_.at(place, {errc::corrupt_data, fmt::format("entry {} is damaged", index.value)});
        return record ? damage : unless_gone(damage);
      }
      if (!record->is_entry()) continue;
      if (place.offset - marked >= EntryMarks::kBytesMax) {
        refine(*located, {index, place.segment, place.offset});
        marked = place.offset;
      }
      if (index >= first) {
        Entry entry{record->id, static_cast<EntryKind>(record->type), Bytes(record->data)};
        bytes += charged_bytes(entry);
        if (bytes > bytes_max && !entries.empty()) return entries;
        entries.push_back(std::move(entry));
      }
      index = next(index);
    }
  }
  return entries;
}

}  // namespace libraft::storage::wal
