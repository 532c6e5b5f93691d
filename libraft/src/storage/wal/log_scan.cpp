#include "storage/wal/log_scan.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "storage/wal/segment_index.hpp"

namespace libraft::storage::wal {
namespace {

std::unexpected<Failure> damage(std::string what) {
  return failed(errc::corrupt_data, std::move(what));
}

class Scanner final : public Scan {
 public:
  /// `result` must be empty. It gets the log, and the side state that its records alone imply.
  Scanner(const Directory& directory, const Superblock* manifest, const RecordVisitor& visit, LogScan& result)
      : Scan(directory, manifest, result.log), visit_(visit), scan_(result) {}

  /// `numbers` are those of all segments; at least one.
  Expected<> scan_all(const std::vector<std::uint64_t>& numbers) {
    return finish({oldest(numbers), 0}, numbers.back());
  }
  /// Gives the same result from the SegmentIndex. Returns false if anything is missing or does not match.
  bool scan_behind_manifest(const std::vector<std::uint64_t>& numbers);

 private:
  std::uint64_t oldest(const std::vector<std::uint64_t>& numbers);
  bool take_segments(const SegmentIndex& index, std::uint64_t oldest);
  bool matches(const Segment& segment, std::uint64_t last_record);
  Expected<> finish(const Place& from, std::uint64_t last);

  Expected<> apply(const Place& place, const Record& record) override;
  Expected<> interpret(const Place& place, const Record& record);
  Expected<> begin_segment(const Place& place, const Record& record);
  Expected<> append(const Place& place, const Record& record);
  /// False after a truncation within segments that were removed.
  [[nodiscard]] bool knows_last_term() const { return scan_.state.head.last.index > missing_; }

  const RecordVisitor& visit_;
  LogScan& scan_;
  LogIndex missing_;  // the last entry of segments that were removed and that nothing has replaced
};

/// A compaction removes the oldest segments. A crash can bring some of them back, with a gap behind them.
std::uint64_t Scanner::oldest(const std::vector<std::uint64_t>& numbers) {
  auto first = numbers.end() - 1;
  while (first != numbers.begin() && first[-1] + 1 == *first) --first;
  for (auto old = numbers.begin(); old != first; ++old) scan_.log.leftovers.push_back(segment_name(*old));
  return *first;
}

Expected<> Scanner::finish(const Place& from, std::uint64_t last) {
  LIBRAFT_TRY(scan_segments(from, last));
  if (missing_ <= scan_.state.head.start.index) return {};
  return damage(fmt::format("{}: the file is missing. It contained entries up to {}",
                            directory_.segment_path(scan_.segments.front().number - 1), missing_.value));
}

Expected<> Scanner::apply(const Place& place, const Record& record) {
  if ((record.type == RecordType::segment) != (place.offset == 0)) return damage("a record is at the wrong place");
  if (record.type != kPaddingRecord) LIBRAFT_TRY(interpret(place, record));
  if (visit_) visit_(place, record);
  scan_.segments.back().end = place.offset + record.bytes;
  return {};
}

Expected<> Scanner::interpret(const Place& place, const Record& record) {
  SegmentHead& head = scan_.state.head;
  switch (record.type) {
    case RecordType::segment:
      return begin_segment(place, record);
    case RecordType::configuration:
    case RecordType::noop:
    case RecordType::command:
      return append(place, record);
    case RecordType::hard_state: {
      const auto hard_state = hard_state_in(record);
      if (!hard_state) return damage("the vote is invalid");
      head.hard_state = *hard_state;
      return {};
    }
    case RecordType::truncation:
      if (record.id.index <= head.start.index || record.id.index > next(head.last.index)) {
        return damage("a truncation is outside of the log");
      }
      missing_ = std::min(missing_, previous(record.id.index));
      scan_.state.truncate(record.id.index);
      return {};
    case RecordType::start:
      scan_.state.start_after(record.id);
      return {};
  }
  return unknown_type(record);
}

Expected<> Scanner::begin_segment(const Place& place, const Record& record) {
  auto head = decode_head(record.data);
  LIBRAFT_TRY(head);
  SegmentHead& known = scan_.state.head;
  if (scan_.segments.empty()) {
    missing_ = head->last.index;
    if (head->last.index > head->start.index) scan_.state.term_runs = {head->last};
    if (superblock_ == nullptr || superblock_->head.identity != head->identity) {
      scan_.side = {head->configuration.value, {}, {}};
    }
  } else if (head->identity != known.identity || head->hard_state != known.hard_state || head->start != known.start ||
             head->last.index != known.last.index || (knows_last_term() && head->last.term != known.last.term)) {
    return damage("the file does not continue the log");
  }
  known = *std::move(head);
  scan_.segments.push_back({place.segment, 0, {}});
  return {};
}

Expected<> Scanner::append(const Place& place, const Record& record) {
  const LogId last = scan_.state.head.last;
  if (record.id.index != next(last.index) || (knows_last_term() && record.id.term < last.term)) {
    return damage(fmt::format("entry {} of term {} does not follow entry {} of term {}", record.id.index.value,
                              record.id.term.value, last.index.value, last.term.value));
  }
  scan_.state.append(record.id, place);
  Segment& segment = scan_.segments.back();
  segment.last_entry = std::max(segment.last_entry, record.id.index);
  if (superblock_ != nullptr && place >= superblock_->end) {
    scan_.side.loss.is_suspected = false;
    if (record.id >= scan_.side.loss.last) scan_.side.loss.last = {};
  }
  if (record.type != RecordType::configuration) return {};
  const auto error = scan_.state.configurations.add(record.id, Bytes(record.data));
  return error ? failed_decoding(error, "the configuration is invalid") : Expected<>{};
}

bool Scanner::scan_behind_manifest(const std::vector<std::uint64_t>& numbers) {
  const Superblock& known = *superblock_;
  auto index = decode_index(known.appendix);
  if (!index || Place{index->segments.back().number, index->segments.back().end} != known.end) return false;
  const auto& places = index->entries.marks;
  if (!known.term_runs.empty() && (places.empty() || places.front().index > next(known.head.start.index))) return false;
  const std::uint64_t first = oldest(numbers);
  if (first > known.end.segment || numbers.back() < known.end.segment || !take_segments(*index, first)) return false;
  scan_.state = {known.head, known.term_runs, EntryMarks(std::move(index->entries)), {}};
  for (const ConfigurationAt& configuration : known.configurations) scan_.state.configurations.add(configuration);
  scan_.log.end = known.end;
  scan_.log.checksum = known.checksum;
  scan_.log.last_record = index->last_record;
  scan_.log.unsure_from = known.end.offset;
  scan_.log.meets_superblock = true;
  return finish(known.end, numbers.back()).has_value();
}

/// The files before `oldest` are gone. A compaction behind the manifest explains that, as finish() verifies.
bool Scanner::take_segments(const SegmentIndex& index, std::uint64_t oldest) {
  for (std::uint64_t number = oldest; number < index.segments.front().number; ++number) {
    scan_.log.leftovers.push_back(segment_name(number));
  }
  for (const Segment& segment : index.segments) {
    if (segment.number < oldest) {
      missing_ = std::max(missing_, segment.last_entry);
    } else if (matches(segment, index.last_record)) {
      scan_.segments.push_back(segment);
    } else {
      return false;
    }
  }
  return true;
}

/// A record of another node is valid at the same place, so each file must show whose it is.
bool Scanner::matches(const Segment& segment, std::uint64_t last_record) {
  auto file = directory_.open_segment(segment.number);
  if (!file || file->size < segment.end) return false;
  SegmentReader reader(*file, {segment.number, 0}, 0);
  const auto first = reader.next();
  if (!first || first->type != RecordType::segment) return false;
  const auto head = decode_head(first->data);
  if (!head || head->identity != superblock_->head.identity) return false;
  scan_.log.layout = layout_in_head(first->data);
  if (segment.number != superblock_->end.segment) return true;
  SegmentReader at_end(*file, {segment.number, last_record}, 0);
  const auto last = at_end.next();
  return last && last->checksum == superblock_->checksum && at_end.place() == superblock_->end;
}

/// Returns an error if the log has lost records that the manifest knows. The place decides, not the last entry: a
/// later truncation may have shortened the log.
Expected<> compare(const Directory& directory, const Superblock& manifest, const LogScan& scan) {
  const Place& end = manifest.end;
  if (scan.log.meets_superblock || end.segment < scan.segments.front().number) return {};
  std::string what = fmt::format("byte {}: the file had other records before this byte", end.offset);
  if (scan.log.end < end) {
    what = fmt::format("byte {}: the records up to byte {} are damaged or missing", scan.log.end.offset, end.offset);
  }
  if (scan.log.end.segment < end.segment) what = "the file is missing";
  return damage(fmt::format("{}: {}. The log had reached entry {} of term {}", directory.segment_path(end.segment),
                            what, manifest.head.last.index.value, manifest.head.last.term.value));
}

bool lacks_promise(const std::optional<Superblock>& copy, const LogState& log) {
  if (!copy) return false;
  const auto is_unrecorded = [&known = copy->configurations](const ConfigurationAt& each) {
    return !each.value.outgoing_voters.empty() && std::find(known.begin(), known.end(), each) == known.end();
  };
  const std::vector<ConfigurationAt>& all = log.configurations.all();
  return copy->head.hard_state != log.head.hard_state || std::any_of(all.begin(), all.end(), is_unrecorded);
}

Expected<std::optional<LogScan>> without_segments(const Directory& directory, const FoundSuperblock& found) {
  const auto has_snapshot = directory.files().exists(directory.path(kSnapshotName));
  if (!has_snapshot) return failed_in(directory.path(kSnapshotName), has_snapshot.error());
  if (!*has_snapshot && !found.superblock && !found.is_lost) return std::nullopt;
  return damage(directory.path() + ": the log files are missing, but there is a " +
                (*has_snapshot ? "snapshot" : "superblock"));
}

}  // namespace

Expected<std::optional<LogScan>> scan_log(WalFiles& files, Opening opening, const RecordVisitor& visit) {
  const Directory& directory = files.directory;
  auto found = files.superblock.read();
  LIBRAFT_TRY(found);
  const auto numbers = directory.segments();
  LIBRAFT_TRY(numbers);
  if (numbers->empty()) return without_segments(directory, *found);
  const Superblock* const manifest = found->superblock ? &*found->superblock : nullptr;
  LogScan scan;
  const auto scanner = [&] {
    scan = {};
    if (manifest != nullptr) scan.side = manifest->side;
    return Scanner(directory, manifest, visit, scan);
  };
  if (opening != Opening::lazy || manifest == nullptr || !scanner().scan_behind_manifest(*numbers)) {
    LIBRAFT_TRY(scanner().scan_all(*numbers));
  }

  const SegmentHead& head = scan.state.head;
  LIBRAFT_TRY(match_identity(directory, head.identity, *found));
  if (found->superblock) LIBRAFT_TRY(compare(directory, *found->superblock, scan));
  auto snapshot = files.snapshots.open(head.identity, opening);
  LIBRAFT_TRY(snapshot);
  const std::string problem = snapshot_problem(files.snapshots.path(), *snapshot, head.start);
  if (!problem.empty()) return damage(problem);
  scan.snapshot = *std::move(snapshot);
  scan.is_manifest_lost = found->is_lost;
  scan.has_unrecorded_promise = lacks_promise(found->superblock, scan.state) || lacks_promise(found->older, scan.state);
  if (head.last >= scan.side.loss.last) scan.side.loss.last = {};
  if (found->is_lost || scan.log.tail.kind == Tail::Kind::torn) scan.side.loss.is_suspected = true;
  add_text(scan.log.remarks, " ", found->remark());
  return std::optional(std::move(scan));
}

Expected<> match_identity(const Directory& directory, const Identity& of_log, FoundSuperblock& found) {
  if (!found.superblock || found.superblock->head.identity == of_log) return {};
  const Identity& other = found.superblock->head.identity;
  if (other.cluster != of_log.cluster || other.group != of_log.group || other.node != of_log.node) {
    return failed(
        errc::identity_mismatch,
        directory.path(kSuperblockPrefix) + "*: the superblock belongs to another node, group or cluster than the log");
  }
  found = {};
  return {};
}

}  // namespace libraft::storage::wal
