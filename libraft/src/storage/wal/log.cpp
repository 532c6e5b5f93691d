#include "storage/wal/log.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "storage/batch_rules.hpp"
#include "storage/segment/fault.hpp"

namespace libraft::wal {
namespace {

constexpr std::uint64_t kWriteBytesMax = 2u << 30;
/// Removing a large file takes time, so a write never removes many.
constexpr int kRemovalsMax = 4;
/// An outline has a place for each such part of the log, or for each block of a reader if that is more.
constexpr std::uint64_t kOutlineParts = 256;

/// `term_runs` must reach the entry.
Term term_in(const std::vector<LogId>& term_runs, LogIndex index) {
  const auto is_before = [index](const LogId& run) { return run.index < index; };
  return std::partition_point(term_runs.begin(), term_runs.end(), is_before)->term;
}

}  // namespace

// --- Opening -------------------------------------------------------------------------------------------------------

std::error_code Log::create(const SegmentHead& head) {
  state_ = {};
  state_.head = head;
  return begin_segment({}, layout_for({}));
}

std::error_code Log::resume(LogScan& scan) {
  state_ = std::move(scan.state);
  segments_ = std::move(scan.segments);
  checksum_ = scan.checksum;
  last_record_ = scan.last_record;
  return writer_.resume({end(), scan.file_size, scan.last_write, scan.layout});
}

std::error_code Log::remove_remains(const LogScan& scan) {
  if (scan.tail.bytes != 0) {
    if (const auto error = writer_.remove_tail(segments_.back().end)) return error;
  }
  for (const std::string& name : scan.leftovers) {
    if (const auto error = files_.remove(folder_ + "/" + name)) return error;
  }
  return scan.leftovers.empty() ? std::error_code{} : files_.sync_directory(folder_);
}

// --- Writing -------------------------------------------------------------------------------------------------------

/// Calls `visit(type, id, data)` for each record that stores a part of the batch.
template <class Visit>
void Log::for_each_record(const WriteBatch& batch, Visit visit) const {
  const bool truncates = batch.truncate_from && *batch.truncate_from <= state_.head.last.index;
  const bool moves_start = batch.new_start && *batch.new_start != state_.head.start;
  if (batch.hard_state) {
    visit(RecordType::hard_state, LogId{{}, batch.hard_state->term}, encode_vote(batch.hard_state->vote));
  }
  if (truncates) visit(RecordType::truncation, LogId{*batch.truncate_from, {}}, std::string_view{});
  if (moves_start) visit(RecordType::start, *batch.new_start, std::string_view{});
  for (const Entry& entry : batch.entries) {
    visit(static_cast<RecordType>(entry.kind), entry.id, entry.data.view());
  }
}

std::error_code Log::write(const WriteBatch& batch) {
  padding_bytes_ = 0;
  std::uint64_t needed = 0;
  for_each_record(batch,
                  [&needed](RecordType, const LogId&, std::string_view data) { needed += record_bytes(data.size()); });
  if (needed == 0) return {};
  if (needed > kWriteBytesMax) return errc::message_too_large;
  const Layout layout = layout_for(batch);
  const bool fits = layout == writer_.layout() && writer_.fits(segments_.back().end + needed);
  if (const auto error = fits ? append(batch) : begin_segment(batch, layout)) return error;
  return remove_compacted_segments(kRemovalsMax);
}

/// The write that raises the cluster version is the first aligned one, and the log never returns to packed writes.
Layout Log::layout_for(const WriteBatch& batch) const {
  const bool is_aligned = writer_.layout() == Layout::aligned ||
                          storage::needs_alignment(state_.head.configuration.value) ||
                          storage::needs_alignment(state_.configurations.all()) || storage::needs_alignment(batch);
  return is_aligned ? Layout::aligned : Layout::packed;
}

std::error_code Log::append(const WriteBatch& batch) {
  const Place at{segments_.back().number, segments_.back().end};
  WriteEncoder encoder(at, checksum_, writer_.buffer());
  for_each_record(batch, [&](RecordType type, const LogId& id, std::string_view data) { encoder.add(type, id, data); });
  encoder.finish(writer_.layout());
  if (const auto error = writer_.append(at.offset)) return error;
  commit(batch, at, encoder.checksum());
  return {};
}

std::error_code Log::begin_segment(const WriteBatch& batch, Layout layout) {
  const Place at{segments_.empty() ? 1 : segments_.back().number + 1, 0};
  WriteEncoder encoder(at, checksum_, writer_.buffer());
  encoder.add(RecordType::segment, {LogIndex{at.segment}, {}}, encode_head(state_.head, layout));
  const std::uint64_t head_bytes = writer_.buffer().size();
  for_each_record(batch, [&](RecordType type, const LogId& id, std::string_view data) { encoder.add(type, id, data); });
  encoder.finish(layout);
  if (const auto error = writer_.create(at.segment, layout)) return error;
  {
    const std::lock_guard lock(mutex_);
    segments_.push_back({at.segment, head_bytes, {}});
  }
  commit(batch, {at.segment, head_bytes}, encoder.checksum());
  return {};
}

/// The node keeps room for its next snapshot. Files that wait for their removal must not make it refuse commands.
Result<std::uint64_t> Log::free_bytes(std::uint64_t snapshot_bytes) {
  const auto free = files_.free_bytes(folder_);
  if (!free || (*free - std::min(*free, 2 * snapshot_bytes)) / kFilesInFreeSpace >= segment_bytes_) return free;
  // No further write may come that would do it.
  if (const auto error = remove_compacted_segments(static_cast<int>(segments_.size()))) return error;
  retired_.remove_surplus();
  if (*free / kFilesInFreeSpace < segment_bytes_) retired_.remove_spares();
  return files_.free_bytes(folder_);
}

/// Applies a durable batch, whose first record is at `at`, to the state.
void Log::commit(const WriteBatch& batch, Place at, std::uint64_t checksum) {
  checksum_ = checksum;
  last_record_ = 0;  // unless the segment has more than its first record
  Segment& segment = segments_.back();
  const std::lock_guard lock(mutex_);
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
    last_record_ = at.offset;
    at.offset += record_bytes(data.size());
  });
  segment.end = padded_end(at.offset, writer_.layout());
  padding_bytes_ = segment.end - at.offset;
  if (padding_bytes_ != 0) last_record_ = at.offset;
}

/// The scrub does not read a removed segment, so a power failure must not bring it back: it may have damage that a lazy
/// start has skipped. If a removal fails, the next start finds the file, and its first write removes it.
std::error_code Log::remove_compacted_segments(int count_max) {
  int count = 0;
  for (; count < count_max && segments_.size() > 1; ++count) {
    if (segments_.front().last_entry > state_.head.start.index) break;
    const std::string old = path(segments_.front().number);
    {
      const std::lock_guard lock(mutex_);
      segments_.pop_front();  // first, so that a scrub that misses the file knows why
    }
    retired_.add_segment(old);
  }
  return count == 0 ? std::error_code{} : final_error(files_.sync_directory(folder_));
}

// --- Reading -------------------------------------------------------------------------------------------------------

Mark Log::mark(const SideState& side) const {
  const std::lock_guard lock(mutex_);
  return mark_of(state_, end(), checksum_, side);
}

LogOutline Log::outline() const {
  const std::uint64_t distance = std::max(bytes() / kOutlineParts, kBlockBytes);
  const std::lock_guard lock(mutex_);
  return {segments_, last_record_, state_.marks.outline(distance)};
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

std::deque<Segment> Log::segments() {
  const std::lock_guard lock(mutex_);
  return segments_;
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
void Log::refine(const Located& located, const storage::EntryMarks::Mark& entry) {
  const std::lock_guard lock(mutex_);
  if (located.removals == removals_) state_.marks.refine(entry);
}

Result<std::vector<Entry>> Log::read(LogIndex first, LogIndex last, std::size_t bytes_max, std::string& why) {
  const auto located = locate(first, last);
  if (!located) return located.error();
  const std::vector<storage::EntryMarks::Mark>& marks = located->marks;

  std::vector<Entry> entries;
  std::size_t bytes = 0;
  std::unique_ptr<File> file;
  std::optional<SegmentReader> reader;
  LogIndex index = marks.front().index;
  for (std::size_t i = 0; i < marks.size(); ++i) {
    const Place from{marks[i].file, marks[i].offset};
    if (reader && reader->place().segment == from.segment) {
      reader->skip_to(from.offset);
    } else {
      auto opened = files_.open(path(from.segment), OpenMode::read);
      const auto size = opened ? (*opened)->size() : opened.error();
      if (!size) {
        // A compaction may have removed the file since we looked.
        if (const auto gone = locate(first, last).error()) return gone;
        why = path(from.segment) + ": " + size.error().message();
        return as_damage(size.error());
      }
      file = *std::move(opened);
      reader.emplace(*file, *size, from);
    }
    const LogIndex end = i + 1 < marks.size() ? marks[i + 1].index : next(last);
    for (std::uint64_t marked = from.offset; index < end;) {
      const Place place = reader->place();
      const auto record = reader->next();
      if (!record || !*record) {
        // A compaction may have removed the segment, and the file may be in use again.
        if (const auto gone = locate(first, last).error()) return gone;
      }
      if (!record) {
        why = path(place.segment) + ": " + record.error().message();
        return as_damage(record.error());
      }
      // A start may have skipped the record, and a write that the disk has lost can leave an intact older one.
      const auto is_expected = [&](const LogId& id) {
        return id.index == index && (index < first || id.term == term_in(located->term_runs, index));
      };
      if (!*record || ((*record)->is_entry() && !is_expected((*record)->id))) {
        why = fmt::format("{}: byte {}: entry {} is damaged", path(place.segment), place.offset, index.value);
        return errc::corrupt_data;
      }
      if (!(*record)->is_entry()) continue;
      if (place.offset - marked >= storage::EntryMarks::kBytesMax) {
        refine(*located, {index, place.segment, place.offset});
        marked = place.offset;
      }
      if (index >= first) {
        Entry entry{(*record)->id, static_cast<EntryKind>((*record)->type), Bytes((*record)->data)};
        bytes += charged_bytes(entry);
        if (bytes > bytes_max && !entries.empty()) return entries;
        entries.push_back(std::move(entry));
      }
      index = next(index);
    }
  }
  return entries;
}

}  // namespace libraft::wal
