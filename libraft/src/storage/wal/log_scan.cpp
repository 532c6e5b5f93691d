#include "storage/wal/log_scan.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <memory>
#include <utility>

#include "storage/segment/fault.hpp"
#include "storage/wal/segment_index.hpp"

namespace libraft::wal {
namespace {

constexpr std::size_t kDigits = 16;

std::optional<std::uint64_t> number_of(std::string_view name) {
  if (name.size() != kDigits + kSegmentSuffix.size() || !name.ends_with(kSegmentSuffix)) return std::nullopt;
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(name.data(), name.data() + kDigits, number);
  if (error != std::errc{} || end != name.data() + kDigits || number == 0) return std::nullopt;
  return number;
}

class Scanner {
 public:
  Scanner(FileSystem& files, std::string folder, const RecordVisitor& visit, std::string& why)
      : files_(files), folder_(std::move(folder)), visit_(visit), why_(why) {}

  Result<std::optional<LogScan>> scan();
  std::optional<LogScan> scan_behind(const Mark& mark);

 private:
  struct OpenFile {
    std::unique_ptr<File> file;
    std::uint64_t size = 0;
  };

  Result<std::vector<std::uint64_t>> segment_numbers();
  Result<OpenFile> open(std::uint64_t number);
  Result<std::uint64_t> previous_checksum_of(std::uint64_t number);
  bool take_segments(const LogOutline& outline, const Mark& mark, std::uint64_t oldest);
  bool matches(const Segment& segment, const Mark& mark, std::uint64_t last_record);
  std::error_code scan_segments(Place from, std::uint64_t last);
  std::error_code scan_segment(const Place& begin, std::optional<std::uint64_t> end_checksum);
  std::error_code end_log(OpenFile& from, const Place& at);

  std::error_code apply(const Place& place, const Record& record);
  std::error_code begin_segment(const Place& place, const Record& record);
  std::error_code append(const Place& place, const Record& record);
  std::error_code check_complete();
  /// False after a truncation within segments that were removed.
  [[nodiscard]] bool knows_last_term() const { return scan_.state.head.last.index > missing_; }

  std::error_code fail(const Place& place, std::error_code error, std::string_view what) {
    why_ = fmt::format("{}/{}: byte {}: {}", folder_, segment_name(place.segment), place.offset, what);
    return error;
  }
  std::error_code fail(std::error_code error, const std::string& path) {
    why_ = fmt::format("{}: {}", path, error.message());
    return as_damage(error);
  }

  FileSystem& files_;
  const std::string folder_;
  const RecordVisitor& visit_;
  std::string& why_;
  LogScan scan_;
  LogIndex missing_;  // the last entry of segments that were removed and that nothing has replaced
};

Result<std::vector<std::uint64_t>> Scanner::segment_numbers() {
  auto listed = list_segments(files_, folder_);
  if (!listed) {
    why_ = fmt::format("{}: {}", folder_, listed.error().message());
    return listed.error();
  }
  std::vector<std::uint64_t> numbers = *std::move(listed);
  // A compaction removes the oldest segments. A crash can bring some of them back, with a gap behind them.
  auto first = numbers.end();
  while (first != numbers.begin() && (first == numbers.end() || *(first - 1) + 1 == *first)) --first;
  for (auto old = numbers.begin(); old != first; ++old) scan_.leftovers.push_back(segment_name(*old));
  numbers.erase(numbers.begin(), first);
  return numbers;
}

Result<Scanner::OpenFile> Scanner::open(std::uint64_t number) {
  const std::string path = folder_ + "/" + segment_name(number);
  auto file = files_.open(path, OpenMode::read);
  if (!file) return fail(file.error(), path);
  const auto size = (*file)->size();
  if (!size) return fail(size.error(), path);
  return OpenFile{*std::move(file), *size};
}

Result<std::uint64_t> Scanner::previous_checksum_of(std::uint64_t number) {
  auto from = open(number);
  if (!from) return from.error();
  const auto first = SegmentReader(*from->file, from->size, {number, 0}, 0).next();
  if (!first) return fail(first.error(), folder_ + "/" + segment_name(number));
  if (!*first) return fail({number, 0}, errc::corrupt_data, "the first record is damaged");
  return (*first)->previous;
}

std::error_code Scanner::begin_segment(const Place& place, const Record& record) {
  std::string why;
  auto head = decode_head(record.data, why);
  if (!head) return fail(place, head.error(), why);
  SegmentHead& known = scan_.state.head;
  if (scan_.segments.empty()) {
    missing_ = head->last.index;
    if (head->last.index > head->start.index) scan_.state.term_runs = {head->last};
  } else if (head->identity != known.identity || head->hard_state != known.hard_state || head->start != known.start ||
             head->last.index != known.last.index || (knows_last_term() && head->last.term != known.last.term)) {
    return fail(place, errc::corrupt_data, "the file does not continue the log");
  }
  known = *std::move(head);
  scan_.layout = layout_in_head(record.data);
  scan_.segments.push_back({place.segment, 0, {}});
  return {};
}

std::error_code Scanner::append(const Place& place, const Record& record) {
  const LogId last = scan_.state.head.last;
  if (record.id.index != next(last.index) || (knows_last_term() && record.id.term < last.term)) {
    return fail(place, errc::corrupt_data,
                fmt::format("entry {} of term {} does not follow entry {} of term {}", record.id.index.value,
                            record.id.term.value, last.index.value, last.term.value));
  }
  scan_.state.append(record.id, place);
  Segment& segment = scan_.segments.back();
  segment.last_entry = std::max(segment.last_entry, record.id.index);
  return {};
}

std::error_code Scanner::apply(const Place& place, const Record& record) {
  SegmentHead& head = scan_.state.head;
  const bool is_head = record.type == RecordType::segment;
  if (is_head != (place.offset == 0)) return fail(place, errc::corrupt_data, "a record is at the wrong place");
  if (record.type == kPaddingRecord) return {};
  switch (record.type) {
    case RecordType::segment:
      return begin_segment(place, record);
    case RecordType::configuration:
      if (const auto error = append(place, record)) return error;
      if (!scan_.state.configurations.add(record.id, Bytes(record.data))) return {};
      return fail(place, errc::corrupt_data, "the configuration is invalid");
    case RecordType::noop:
    case RecordType::command:
      return append(place, record);
    case RecordType::hard_state: {
      const auto vote = decode_vote(record.data);
      if (!vote) return fail(place, errc::corrupt_data, "the vote is invalid");
      head.hard_state = {record.id.term, *vote};
      return {};
    }
    case RecordType::truncation:
      if (record.id.index <= head.start.index || record.id.index > next(head.last.index)) {
        return fail(place, errc::corrupt_data, "a truncation is outside of the log");
      }
      missing_ = std::min(missing_, previous(record.id.index));
      scan_.state.truncate(record.id.index);
      return {};
    case RecordType::start:
      scan_.state.start_after(record.id);
      return {};
  }
  return fail(place, errc::unsupported_version,
              fmt::format("the record has the unknown type {}. A newer release of libraft wrote this file",
                          static_cast<int>(record.type)));
}

/// Reads a segment up to the record with `end_checksum`, or up to the end of the log.
std::error_code Scanner::scan_segment(const Place& begin, std::optional<std::uint64_t> end_checksum) {
  const std::uint64_t number = begin.segment;
  auto from = open(number);
  if (!from) return from.error();
  SegmentReader reader(*from->file, from->size, begin);
  std::optional<std::uint64_t> end;  // of the last segment, if it is aligned
  while (reader.place().offset == 0 || scan_.checksum != end_checksum) {
    const Place place = reader.place();
    if (!end_checksum && !end && place.offset > 0 && scan_.layout == Layout::aligned) {
      const auto found = end_of_writes(*from->file, from->size, begin);
      if (!found) return fail(found.error(), folder_ + "/" + segment_name(number));
      end = *found;
    }
    // The first write was durable before the file got its name, so damage in it is never a torn write.
    if (place.offset == end) return end_log(*from, place);
    const auto record = reader.next();
    if (!record) return fail(record.error(), folder_ + "/" + segment_name(number));
    if (!*record && !end_checksum && !end && place.offset > 0) return end_log(*from, place);
    if (!*record) return fail(place, errc::corrupt_data, "the record is damaged");
    if (!scan_.segments.empty() && (*record)->previous != scan_.checksum) {
      return fail(place, errc::corrupt_data, "the record does not follow the one before it. A write was lost");
    }
    if (const auto error = apply(place, **record)) return error;
    if (visit_) visit_(place, **record);
    scan_.checksum = (*record)->checksum;
    scan_.segments.back().end = reader.place().offset;
    scan_.last_record = place.offset;
    if ((*record)->begins_write) scan_.last_write = place.offset;
  }
  return {};
}

std::error_code Scanner::end_log(OpenFile& from, const Place& at) {
  scan_.file_size = from.size;
  const auto tail = examine_tail(*from.file, from.size, at, scan_.layout);
  if (!tail) return fail(tail.error(), folder_ + "/" + segment_name(at.segment));
  if (tail->kind == Tail::Kind::damaged) {
    return fail({at.segment, tail->broken_at}, errc::corrupt_data, "the record is damaged");
  }
  scan_.tail = *tail;
  if (tail->kind != Tail::Kind::unused) {
    scan_.torn_write = fmt::format(
        "{}/{}: byte {}: the last write is incomplete and does not count ({} bytes). A crash during a write causes "
        "this. If this node did not crash, its disk has damaged the file.",
        folder_, segment_name(at.segment), at.offset, tail->bytes);
  }
  return {};
}

std::error_code Scanner::check_complete() {
  const LogIndex start = scan_.state.head.start.index;
  if (missing_ <= start) return {};
  why_ = fmt::format("{}/{}: the file is missing. It contained entries up to {}", folder_,
                     segment_name(scan_.segments.front().number - 1), missing_.value);
  return errc::corrupt_data;
}

std::error_code Scanner::scan_segments(Place from, std::uint64_t last) {
  for (; from.segment < last; from = {from.segment + 1, 0}) {
    const auto end_checksum = previous_checksum_of(from.segment + 1);
    if (!end_checksum) return end_checksum.error();
    if (const auto error = scan_segment(from, *end_checksum)) return error;
  }
  if (const auto error = scan_segment(from, std::nullopt)) return error;
  return check_complete();
}

Result<std::optional<LogScan>> Scanner::scan() {
  auto numbers = segment_numbers();
  if (!numbers) return numbers.error();
  if (numbers->empty()) return std::optional<LogScan>{};
  if (const auto error = scan_segments({numbers->front(), 0}, numbers->back())) return error;
  return std::optional(std::move(scan_));
}

std::optional<LogScan> Scanner::scan_behind(const Mark& mark) {
  auto outline = decode_outline(mark.appendix);
  if (!outline || Place{outline->segments.back().number, outline->segments.back().end} != mark.end) return std::nullopt;
  const auto& places = outline->entries.marks;
  if (!mark.term_runs.empty() && (places.empty() || places.front().index > next(mark.head.start.index))) {
    return std::nullopt;
  }
  const auto numbers = segment_numbers();
  if (!numbers || numbers->empty() || numbers->front() > mark.end.segment || numbers->back() < mark.end.segment ||
      !take_segments(*outline, mark, numbers->front())) {
    return std::nullopt;
  }
  scan_.state = {mark.head, mark.term_runs, storage::EntryMarks(std::move(outline->entries)), {}};
  for (const ConfigurationAt& configuration : mark.configurations) scan_.state.configurations.add(configuration);
  scan_.checksum = mark.checksum;
  scan_.last_write = scan_.last_record = outline->last_record;
  if (scan_segments(mark.end, numbers->back())) return std::nullopt;
  return std::move(scan_);
}

/// The files before `oldest` are gone. A compaction behind the mark explains that, as check_complete() verifies.
bool Scanner::take_segments(const LogOutline& outline, const Mark& mark, std::uint64_t oldest) {
  for (std::uint64_t number = oldest; number < outline.segments.front().number; ++number) {
    scan_.leftovers.push_back(segment_name(number));
  }
  for (const Segment& segment : outline.segments) {
    if (segment.number < oldest) {
      missing_ = std::max(missing_, segment.last_entry);
    } else if (matches(segment, mark, outline.last_record)) {
      scan_.segments.push_back(segment);
    } else {
      return false;
    }
  }
  return true;
}

/// A record of another node is valid at the same place, so each file must show whose it is.
bool Scanner::matches(const Segment& segment, const Mark& mark, std::uint64_t last_record) {
  const auto from = open(segment.number);
  if (!from || from->size < segment.end) return false;
  SegmentReader reader(*from->file, from->size, {segment.number, 0}, 0);
  const auto first = reader.next();
  if (!first || !*first || (*first)->type != RecordType::segment) return false;
  const auto head = decode_head((*first)->data, why_);
  if (!head || head->identity != mark.head.identity) return false;
  scan_.layout = layout_in_head((*first)->data);
  if (segment.number != mark.end.segment) return true;
  SegmentReader at_mark(*from->file, from->size, {segment.number, last_record}, 0);
  const auto last = at_mark.next();
  return last && *last && (*last)->checksum == mark.checksum && at_mark.place() == mark.end;
}

}  // namespace

std::string segment_name(std::uint64_t number) {
  return fmt::format("{:0{}}{}", number, kDigits, kSegmentSuffix);
}

Result<std::vector<std::uint64_t>> list_segments(FileSystem& files, const std::string& folder) {
  const auto names = files.list(folder);
  if (!names) return names.error();
  std::vector<std::uint64_t> numbers;
  for (const std::string& name : *names) {
    if (const auto number = number_of(name)) numbers.push_back(*number);
  }
  std::sort(numbers.begin(), numbers.end());
  return numbers;
}

Result<std::optional<LogScan>> scan_log(FileSystem& files, const std::string& folder, const RecordVisitor& visit,
                                        std::string& why) {
  return Scanner(files, folder, visit, why).scan();
}

std::optional<LogScan> scan_behind_mark(FileSystem& files, const std::string& folder, const Mark& mark,
                                        const RecordVisitor& visit) {
  std::string ignored;  // scan_log() finds the same
  return Scanner(files, folder, visit, ignored).scan_behind(mark);
}

}  // namespace libraft::wal
