#include "storage/shared/journal.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <utility>

#include "storage/segment/fault.hpp"
#include "storage/shared/log_salvage.hpp"

namespace libraft::shared {
namespace {

/// The log keeps one to two such steps of the newest file in the cache of the system. The next writes reuse the memory
/// of the rest, which is faster than fresh memory.
constexpr std::uint64_t kCacheStepBytes = 4u << 20;

/// Removing a large file takes time, so a write never removes many.
constexpr std::size_t kDroppedSegmentsMax = 4;
/// The size of all copies of damaged files, as by default in a wal_storage.
constexpr std::uint64_t kKeptDamageBytesMax = 64u << 20;

/// Returns the data of the padding record, if there is one.
std::optional<std::string_view> add_records(wal::WriteEncoder& encoder, const Draft& draft, wal::Layout layout) {
  for (const Draft::Record& record : draft.records()) {
    encoder.add(record.type, {LogIndex{record.owner.group.value}, Term{record.owner.generation}}, draft.data(record));
  }
  return encoder.finish(layout);
}

}  // namespace

Journal::Journal(const std::shared_ptr<FileSystem>& files, std::string folder, std::uint64_t segment_bytes,
                 bool may_open_lazily)
    : files_(*files),
      folder_(std::move(folder)),
      segment_bytes_(segment_bytes),
      retired_(files, folder_),
      marks_(files_, folder_),
      roster_(files_, folder_),
      summaries_(files_, folder_, may_open_lazily),
      writer_(files_, retired_, folder_, segment_bytes) {}

// --- Opening -------------------------------------------------------------------------------------------------------

Result<Replayed> Journal::replay(std::string& why) {
  if (const auto error = files_.create_directories(folder_)) {
    why = folder_ + ": " + error.message();
    return error;
  }
  auto lock = files_.lock(folder_ + "/lock");
  if (!lock) {
    why = folder_ + "/lock: " +
          (lock.error() == errc::locked ? "another log uses this folder. Stop its process, or choose another folder"
                                        : lock.error().message());
    return lock.error();
  }
  lock_ = *std::move(lock);
  summaries_.survey();
  auto log = replay_log(files_, folder_, marks_, why, &summaries_);
  if (log.error() != errc::corrupt_data) return log;
  return salvage_log(files_, folder_, marks_, why);
}

Fault Journal::resume(Replayed log) {
  index_ = std::move(log.index);
  bounds_ = log.bounds;
  next_generation_ = log.next_generation;
  summary_ = std::move(log.summary);
  last_skipped_ = log.last_skipped;
  const bool has_last_file = bounds_.end.offset != 0;
  if (has_last_file) {
    if (const auto error = writer_.resume({bounds_.end, log.file_size, log.last_write, log.layout})) {
      return explained(error, path(bounds_.end.segment));
    }
  }
  if (const wal::Place& end = log.last_write_end; end != wal::Place{}) {
    // After a crash or a failed sync, the last write may be only in the cache. The nodes promise what they find.
    if (const auto error = writer_.resume({end, end.offset, log.last_write, log.layout})) {
      return explained(error, path(end.segment));
    }
  }
  if (const auto error = roster_.survey()) return explained(error, folder_);
  // The mark must record a torn write, and which segments are leftovers, before the evidence is removed. After a
  // salvage, it must have the states of the groups before a new write hides where the log ended.
  marks_.resume();
  if (Fault fault = store_mark(bounds_, log.is_salvaged)) return fault;
  if (log.tail.bytes != 0) {
    if (const auto error = writer_.remove_tail(bounds_.end.offset)) return explained(error, path(bounds_.end.segment));
  }
  for (const std::string& name : log.leftovers) {
    if (const auto error = files_.remove(folder_ + "/" + name)) return explained(error, folder_ + "/" + name);
  }
  if (!log.leftovers.empty()) {
    if (const auto error = files_.sync_directory(folder_)) return explained(error, folder_);
  }
  summaries_.keep_only(bounds_.first, bounds_.end.segment);
  for (const Summary& summary : log.missing_summaries) summaries_.write(summary);
  if (has_last_file) return {};
  if (Fault fault = begin_segment({}, log.layout)) return fault;
  if (log.is_salvaged) wal::keep_aside(files_, folder_, log.damaged_files, kKeptDamageBytesMax);
  return write_mark();
}

// --- Writing -------------------------------------------------------------------------------------------------------

Fault Journal::append(const Draft& draft) {
  if (!fits(draft.bytes())) return begin_segment(draft, layout());
  wal::WriteEncoder encoder(bounds_.end, bounds_.checksum, writer_.buffer());
  const auto padding = add_records(encoder, draft, layout());
  const std::uint64_t steps = (bounds_.end.offset + writer_.buffer().size()) / kCacheStepBytes;
  if (const auto error = writer_.append(bounds_.end.offset)) return explained(error, path(bounds_.end.segment));
  if (steps > 1 && steps != bounds_.end.offset / kCacheStepBytes) writer_.forget_cache((steps - 1) * kCacheStepBytes);
  const std::lock_guard lock(mutex_);
  return commit(draft, padding, encoder.checksum());
}

Fault Journal::begin_segment(const Draft& draft, wal::Layout layout) {
  const std::uint64_t number = index_.segments().empty() ? 1 : index_.end().segment + 1;
  if (Fault fault = bounds_.end.offset != 0 ? check_files() : Fault{}) return fault;
  wal::WriteEncoder encoder({number, 0}, bounds_.checksum, writer_.buffer());
  encoder.add(wal::RecordType::segment, {LogIndex{number}, {}}, encode_segment_head(next_generation_, layout));
  const std::uint64_t head_bytes = writer_.buffer().size();
  const auto padding = add_records(encoder, draft, layout);
  if (const auto error = writer_.create(number, layout)) return explained(error, path(number));
  begin_summary(number);
  const std::lock_guard lock(mutex_);
  index_.add_segment(number, head_bytes);
  return commit(draft, padding, encoder.checksum());
}

/// The groups open after the log, so a new log begins a summary before anybody wants it. commit() may give it up.
void Journal::begin_summary(std::uint64_t segment) {
  if (summary_ && summaries_.are_wanted()) summaries_.write(*summary_);
  summary_.reset();
  if (bounds_.end.offset == 0 || summaries_.are_wanted()) summary_ = Summary{segment};
}

Fault Journal::commit(const Draft& draft, std::optional<std::string_view> padding, std::uint64_t checksum) {
  if (!draft.records().empty() && !summaries_.are_wanted() && !summaries_.are_in_use()) summary_.reset();
  if (summary_) summary_->checksum = checksum;
  const auto apply = [this](wal::RecordType type, const Owner& owner, std::string_view data) {
    if (summary_) summary_->last_record = index_.end().offset;
    return index_.apply(type, owner, data, summary_ ? &summary_->items : nullptr);
  };
  for (const Draft::Record& record : draft.records()) {
    const std::string_view problem = apply(record.type, record.owner, draft.data(record));
    if (!problem.empty()) {
      return {errc::invariant_violated, fmt::format("a write of group {}: {}", record.owner.group.value, problem)};
    }
    if (record.type != kCopyRecord) roster_.note(record.owner.group);
  }
  if (const std::string_view problem = padding ? apply(wal::kPaddingRecord, {}, *padding) : ""; !problem.empty()) {
    return {errc::invariant_violated, std::string(problem)};
  }
  bounds_.end = index_.end();
  bounds_.checksum = checksum;
  return {};
}

/// A crash can bring back any of the deleted files. The mark says that they are leftovers, so the log always loses its
/// oldest segments first, and a tombstone never goes before the records that it cancels.
Fault Journal::write_mark() {
  if (Fault fault = check_files()) return fault;
  const std::deque<SegmentUse>& segments = index_.segments();
  std::size_t unused = 0;
  while (unused < kDroppedSegmentsMax && unused + 1 < segments.size() && segments[unused].live == 0) ++unused;
  Bounds wanted = bounds_;
  wanted.first += unused;
  if (Fault fault = store_mark(wanted, false)) return fault;
  for (; bounds_.first < wanted.first; ++bounds_.first) {
    {
      const std::lock_guard lock(mutex_);
      index_.drop_oldest_segment();  // first, so that a reader that misses the file knows why
    }
    retired_.add_segment(path(bounds_.first));
  }
  if (unused != 0) summaries_.keep_only(bounds_.first, bounds_.end.segment);
  return {};
}

/// A full disk must not stop the votes. An outdated roster would hide them, so the mark then has none. The files of the
/// old roster mostly make room for a new one.
Fault Journal::store_mark(const Bounds& bounds, bool needs_roster) {
  auto appendix = roster_.prepare(index_, next_generation_);
  if (!appendix && (needs_roster || appendix.error() != errc::no_space)) {
    return explained(appendix.error(), folder_ + "/roster.*");
  }
  if (const auto error = marks_.write(mark_of(bounds, appendix ? *appendix : std::string()))) {
    return explained(error, folder_ + "/mark.*");
  }
  marked_ = bounds;
  const bool has_freed = !marks_.needs_repair() && roster_.remove_replaced();
  if (appendix || !has_freed) return {};
  Fault fault = store_mark(bounds, true);
  return fault.error == errc::no_space ? Fault{} : fault;
}

Fault Journal::check_files() {
  if (!writer_.is_removed() && !lock_->is_lost()) return {};
  return explained(errc::corrupt_data, path(bounds_.end.segment));
}

Fault Journal::explained(std::error_code error, const std::string& file) {
  if (!lock_->is_lost()) {
    const bool is_deleted = error == errc::corrupt_data;
    return {error, file + ": " + (is_deleted ? "the file was deleted while the log was open" : error.message())};
  }
  return {errc::io_error, folder_ +
                              ": the folder or its file 'lock' was deleted, moved or unmounted while the log was open. "
                              "No group can store anything any more"};
}

}  // namespace libraft::shared
