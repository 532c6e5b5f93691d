#include "storage/shared/log_replay.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "base/little_endian.hpp"
#include "storage/segment/fault.hpp"
#include "storage/shared/group_manifest.hpp"
#include "storage/wal/log_scan.hpp"

namespace libraft::shared {
namespace {

constexpr std::size_t kPairBytes = 16;

std::string encode_pair(std::uint64_t first, std::uint64_t second) {
  std::string data(kPairBytes, '\0');
  base::put_number(data.data(), first);
  base::put_number(data.data() + 8, second);
  return data;
}

class Replay {
 public:
  Replay(FileSystem& files, const std::string& folder, std::string& why, const Summaries* summaries)
      : files_(files),
        folder_(folder),
        why_(why),
        summaries_(summaries != nullptr && summaries->are_in_use() ? summaries : nullptr) {}

  Result<Replayed> run(wal::MarkFiles& marks);
  [[nodiscard]] bool has_skipped() const { return log_.last_skipped != 0; }

 private:
  struct OpenSegment {
    std::unique_ptr<File> file;
    std::uint64_t size = 0;
    std::uint64_t previous = 0;  ///< the checksum of the last record in the segment before
    std::uint64_t next_generation = 0;
    std::uint64_t head_bytes = 0;
    wal::Layout layout = wal::Layout::packed;
  };

  std::error_code read_mark(wal::MarkFiles& marks, const std::vector<std::uint64_t>& segments);
  Result<OpenSegment> open(std::uint64_t number);
  std::error_code replay_segments(std::uint64_t last);
  std::error_code replay_full_segment(std::uint64_t number, OpenSegment& from, std::uint64_t end_checksum);
  std::error_code replay_summary(const Summary& summary, const OpenSegment& from, const wal::Place& end);
  std::error_code replay_segment(std::uint64_t number, OpenSegment& from, std::optional<std::uint64_t> end_checksum);
  std::error_code apply(const wal::Place& place, const wal::Record& record);
  std::error_code end_log(OpenSegment& from, const wal::Place& at);
  void pass(const wal::Place& place);
  std::error_code check_groups();

  [[nodiscard]] std::string path(std::uint64_t segment) const { return folder_ + "/" + wal::segment_name(segment); }
  std::error_code fail(const wal::Place& place, std::error_code error, std::string_view what) {
    why_ = fmt::format("{}: byte {}: {}", path(place.segment), place.offset, what);
    return error;
  }
  std::error_code fail(const std::string& file, std::error_code error) {
    why_ = file + ": " + (error == std::errc::no_such_file_or_directory ? "the file is missing" : error.message());
    return wal::as_damage(error);
  }

  FileSystem& files_;
  const std::string& folder_;
  std::string& why_;
  const Summaries* const summaries_;
  Replayed log_;
  Bounds marked_;
  bool has_met_mark_ = false;
  bool has_passed_tear_ = false;
};

Result<Replayed> Replay::run(wal::MarkFiles& marks) {
  const auto segments = wal::list_segments(files_, folder_);
  if (!segments) return fail(folder_, segments.error());
  if (const auto error = read_mark(marks, *segments)) return error;
  auto leftovers = find_leftovers(files_, folder_, marked_.first);
  if (!leftovers) return fail(folder_, leftovers.error());
  log_.leftovers = *std::move(leftovers);
  log_.bounds = marked_;
  const std::uint64_t last = std::max(segments->empty() ? 0 : segments->back(), marked_.end.segment);
  if (last == 0) return std::move(log_);
  if (const auto error = replay_segments(last)) return error;
  if (!has_met_mark_ && marked_.end != wal::Place{}) {
    return fail(std::min(log_.bounds.end, marked_.end), errc::corrupt_data,
                fmt::format("records are damaged or missing. The log had reached byte {} of {}", marked_.end.offset,
                            wal::segment_name(marked_.end.segment)));
  }
  if (log_.bounds.end == marked_.end) log_.last_write = marked_.end.offset;  // the mark describes only durable records
  log_.index.trim_all();
  if (const auto error = check_groups()) return error;
  return std::move(log_);
}

/// A new log gets its mark before its first segment. So segments without a mark have lost it.
std::error_code Replay::read_mark(wal::MarkFiles& marks, const std::vector<std::uint64_t>& segments) {
  const auto found = marks.read(why_);
  if (!found) return found.error();
  const std::optional<wal::Mark>& mark = found->mark;
  if (const std::optional<Bounds> bounds = mark ? bounds_of(*mark) : std::nullopt) {
    marked_ = *bounds;
    if (!found->problem.empty()) log_.remarks = found->problem + ". A start restores it from the other copy.";
    return {};
  }
  if (!mark && !found->is_lost && segments.empty()) {
    const auto had_groups = has_roster_files(files_, folder_);
    if (!had_groups) return fail(folder_, had_groups.error());
    if (!*had_groups) return {};
  }
  if (!segments.empty()) {
    // The version tells whether the files are those of another storage.
    if (const auto error = open(segments.back()).error(); error && error != errc::corrupt_data) return error;
  }
  why_ = fmt::format("{}/{}*: {}", folder_, wal::kMarkPrefix,
                     mark ? "the mark belongs to another storage"
                          : "both copies are damaged or missing, so nothing confirms that the log is complete");
  return mark ? errc::identity_mismatch : errc::corrupt_data;
}

Result<Replay::OpenSegment> Replay::open(std::uint64_t number) {
  auto file = files_.open(path(number), OpenMode::read);
  const auto size = file ? (*file)->size() : file.error();
  if (!size) return fail(path(number), size.error());
  wal::SegmentReader reader(**file, *size, {number, 0}, 0);
  const auto head = reader.next();
  if (!head) return fail(path(number), head.error());
  if (!*head || (*head)->type != wal::RecordType::segment || (*head)->data.size() < kPairBytes) {
    return fail({number, 0}, errc::corrupt_data, "the first record is damaged");
  }
  if (const std::string problem = version_problem({number, 0}, **head); !problem.empty()) {
    return fail({number, 0}, errc::unsupported_version, problem);
  }
  return OpenSegment{*std::move(file),  *size,
                     (*head)->previous, base::get_number((*head)->data, 8),
                     (*head)->bytes,    wal::layout_in_head((*head)->data)};
}

/// The first record of a segment has the checksum of the last record in the segment before, which ends exactly there.
std::error_code Replay::replay_segments(std::uint64_t last) {
  auto current = open(marked_.first);
  if (!current) return current.error();
  log_.bounds.checksum = current->previous;
  for (std::uint64_t number = marked_.first; number < last; ++number) {
    auto following = open(number + 1);
    if (!following) return following.error();
    if (const auto error = replay_full_segment(number, *current, following->previous)) return error;
    *current = *std::move(following);
  }
  last = std::max(last, marked_.first);
  if (summaries_ != nullptr) log_.summary = Summary{last};
  return replay_segment(last, *current, std::nullopt);
}

/// A summary counts if the next segment continues after its last record, and the file has that record. The records from
/// the segment of the mark on are always read, because only they can show that the log has lost its end.
std::error_code Replay::replay_full_segment(std::uint64_t number, OpenSegment& from, std::uint64_t end_checksum) {
  if (summaries_ == nullptr) return replay_segment(number, from, end_checksum);
  const auto summary = number < marked_.end.segment ? summaries_->read(number) : std::nullopt;
  if (summary && summary->checksum == end_checksum) {
    wal::SegmentReader reader(*from.file, from.size, {number, summary->last_record}, 0);
    const auto last = reader.next();
    if (last && *last && (*last)->checksum == end_checksum) return replay_summary(*summary, from, reader.place());
  }
  log_.summary = Summary{number};
  if (const auto error = replay_segment(number, from, end_checksum)) return error;
  log_.missing_summaries.push_back(*std::exchange(log_.summary, std::nullopt));
  return {};
}

std::error_code Replay::replay_summary(const Summary& summary, const OpenSegment& from, const wal::Place& end) {
  log_.last_skipped = summary.segment;
  log_.next_generation = std::max(log_.next_generation, from.next_generation);
  pass({summary.segment, 0});
  log_.index.add_segment(summary.segment, from.head_bytes);
  for (std::string_view items = summary.items; !items.empty();) {
    pass(log_.index.end());
    Owner owner;
    if (!log_.index.apply_summarized(items, owner).empty()) return errc::corrupt_data;
    log_.next_generation = std::max(log_.next_generation, owner.generation + 1);
  }
  if (log_.index.end() != end) return errc::corrupt_data;
  log_.bounds.end = end;
  log_.bounds.checksum = summary.checksum;
  return {};
}

std::error_code Replay::replay_segment(std::uint64_t number, OpenSegment& from,
                                       std::optional<std::uint64_t> end_checksum) {
  log_.next_generation = std::max(log_.next_generation, from.next_generation);
  std::optional<std::uint64_t> end;  // of the last segment, if it is aligned
  if (!end_checksum && from.layout == wal::Layout::aligned) {
    const auto found = wal::end_of_writes(*from.file, from.size, {number, 0});
    if (!found) return fail(path(number), found.error());
    end = *found;
  }
  wal::SegmentReader reader(*from.file, from.size, {number, 0});
  while (reader.place().offset == 0 || log_.bounds.checksum != end_checksum) {
    const wal::Place place = reader.place();
    // The first write was durable before the file got its name, so damage in it is never a torn write.
    if (place.offset > 0 && place.offset == end) return end_log(from, place);
    const auto record = reader.next();
    if (!record) return fail(path(number), record.error());
    if (!*record && !end_checksum && !end && place.offset > 0) return end_log(from, place);
    if (!*record) return fail(place, errc::corrupt_data, "the record is damaged");
    if ((*record)->previous != log_.bounds.checksum) {
      return fail(place, errc::corrupt_data, "the record does not follow the one before it. A write was lost");
    }
    pass(place);
    if (const auto error = apply(place, **record)) return error;
    log_.bounds.end = reader.place();
    log_.bounds.checksum = (*record)->checksum;
    if (log_.summary) {
      log_.summary->last_record = place.offset;
      log_.summary->checksum = (*record)->checksum;
    }
    if (reader.place() == marked_.end) has_met_mark_ = (*record)->checksum == marked_.checksum;
    if ((*record)->begins_write) log_.last_write = place.offset;
  }
  return {};
}

std::error_code Replay::apply(const wal::Place& place, const wal::Record& record) {
  if (place.offset == 0) {
    log_.index.add_segment(place.segment, record.bytes);
    return {};
  }
  if (const std::string unknown = version_problem(place, record); !unknown.empty()) {
    return fail(place, errc::unsupported_version, unknown);
  }
  const Owner owner = owner_of(record);
  log_.next_generation = std::max(log_.next_generation, owner.generation + 1);
  const std::string_view problem =
      log_.index.apply(record.type, owner, record.data, log_.summary ? &log_.summary->items : nullptr);
  return problem.empty() ? std::error_code{} : fail(place, errc::corrupt_data, problem);
}

std::error_code Replay::end_log(OpenSegment& from, const wal::Place& at) {
  log_.file_size = from.size;
  log_.layout = from.layout;
  const auto tail = wal::examine_tail(*from.file, from.size, at, from.layout);
  if (!tail) return fail(path(at.segment), tail.error());
  if (tail->kind == wal::Tail::Kind::damaged) {
    return fail({at.segment, tail->broken_at}, errc::corrupt_data, "the record is damaged");
  }
  log_.tail = *tail;
  pass(at);
  if (tail->kind == wal::Tail::Kind::unused) return {};
  if (tail->kind == wal::Tail::Kind::torn) {
    // Nothing tells whose records the damaged bytes were.
    log_.index.suspect_all();
    log_.bounds.torn_at = at;
  }
  log_.remarks += fmt::format(
      "{}{}: byte {}: the last write is incomplete and does not count ({} bytes). A crash during a write causes this. "
      "If this process did not crash, its disk has damaged the file.",
      log_.remarks.empty() ? "" : " ", path(at.segment), at.offset, tail->bytes);
  return {};
}

/// Repeats the suspicion of an earlier start at its place, so that only later entries of a group end it.
void Replay::pass(const wal::Place& place) {
  if (has_passed_tear_ || place < marked_.torn_at) return;
  has_passed_tear_ = true;
  log_.index.suspect_all();
}

std::error_code Replay::check_groups() {
  for (const auto& [id, group] : log_.index.groups()) {
    LogIndex expected = next(group.state.start.index);
    bool is_whole = group.state_segment != 0;
    for (const Extent& extent : group.extents) is_whole &= std::exchange(expected, extent.end()) == extent.first;
    if (is_whole && expected == next(group.state.last().index)) continue;
    why_ = fmt::format("{}: records of group {} are missing. They were in a file before this one", path(marked_.first),
                       id.value);
    return errc::corrupt_data;
  }
  return {};
}

}  // namespace

/// The mark has the format of wal_storage, without a state of its own.
wal::Mark mark_of(const Bounds& bounds, std::string appendix) {
  wal::Mark mark;
  mark.begin = {bounds.first, 0};
  mark.end = bounds.end;
  mark.checksum = bounds.checksum;
  mark.side.memo = encode_pair(bounds.torn_at.segment, bounds.torn_at.offset);
  mark.appendix = std::move(appendix);
  return mark;
}

std::optional<Bounds> bounds_of(const wal::Mark& mark) {
  const std::string& torn_at = mark.side.memo;
  if (mark.head.identity != Identity{} || torn_at.size() != kPairBytes || mark.begin.segment == 0) return std::nullopt;
  return Bounds{
      mark.begin.segment, mark.end, mark.checksum, {base::get_number(torn_at, 0), base::get_number(torn_at, 8)}};
}

std::string encode_segment_head(std::uint64_t next_generation, wal::Layout layout) {
  return encode_pair(layout == wal::Layout::aligned ? kAlignedSharedLogVersion : kSharedLogVersion, next_generation);
}

std::string version_problem(const wal::Place& place, const wal::Record& record) {
  if (place.offset == 0 && record.type == wal::RecordType::segment && record.data.size() >= kPairBytes) {
    const std::uint64_t version = base::get_number(record.data, 0);
    if (version == kSharedLogVersion || version == kAlignedSharedLogVersion) return {};
    return version > kAlignedSharedLogVersion
               ? wal::explain_version(version)
               : "the file belongs to a wal_storage. Choose another folder for the shared log";
  }
  if (place.offset != 0 && follows_head(record.type)) return {};
  return fmt::format("the record has the unknown type {}. A newer release of libraft wrote this file",
                     static_cast<int>(record.type));
}

Result<std::vector<std::string>> find_leftovers(FileSystem& files, const std::string& folder, std::uint64_t first) {
  auto names = files.list(folder);
  if (!names) return names;
  std::erase_if(*names, [](const std::string& name) {
    if (!name.ends_with(wal::kTemporarySuffix)) return true;
    const std::string_view target(name.data(), name.size() - wal::kTemporarySuffix.size());
    return !target.ends_with(wal::kSegmentSuffix) && !target.starts_with(wal::kMarkPrefix);
  });
  const auto segments = wal::list_segments(files, folder);
  if (!segments) return segments.error();
  for (const std::uint64_t number : *segments) {
    if (number < first) names->push_back(wal::segment_name(number));
  }
  return names;
}

Result<Replayed> replay_log(FileSystem& files, const std::string& folder, wal::MarkFiles& marks, std::string& why,
                            const Summaries* summaries) {
  Replay replay(files, folder, why, summaries);
  auto log = replay.run(marks);
  // Only the records themselves prove damage, and name its first place.
  if (log.error() != errc::corrupt_data || !replay.has_skipped()) return log;
  return Replay(files, folder, why, nullptr).run(marks);
}

}  // namespace libraft::shared
