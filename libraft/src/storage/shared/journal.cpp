#include "storage/shared/journal.hpp"

#include <fmt/format.h>

#include <utility>

#include "storage/shared/log_salvage.hpp"

namespace libraft::storage::shared {
namespace {

/// The log keeps one to two such steps of the newest file in the cache of the system. The next writes reuse the memory
/// of the rest, which is faster than fresh memory.
constexpr std::uint64_t kCacheStepBytes = 4u << 20;

/// Removing a large file takes time, so a write never removes many.
constexpr std::size_t kDroppedSegmentsMax = 4;
/// The size of all copies of damaged files, as by default in a wal_storage.
constexpr std::uint64_t kKeptDamageBytesMax = 64u << 20;

SegmentWriter::AddRecords records_of(const Draft& draft) {
  return [&draft](WriteEncoder& encoder) {
    for (const Draft::Record& record : draft.records()) {
      encoder.add(record.type, {LogIndex{record.owner.group.value}, Term{record.owner.generation}}, draft.data(record));
    }
  };
}

}  // namespace

// --- Opening -------------------------------------------------------------------------------------------------------

Expected<Replayed> Journal::replay() {
  LIBRAFT_TRY(with_path(directory_.path(), directory_.files().create_directories(directory_.path())));
  LIBRAFT_TRY(lock_.take("another log uses this folder. Stop its process, or choose another folder"));
  hint_files_.survey();
  const auto found = superblock_.read();
  LIBRAFT_TRY(found);
  return replay_or_salvage(directory_, *found, hint_files_.are_in_use() ? &hint_files_ : nullptr);
}

Expected<> Journal::resume(Replayed log) {
  {
    const std::lock_guard lock(mutex_);
    index_ = std::move(log.index);
  }
  bounds_ = log.bounds;
  if (log.is_salvaged) first_after_salvage_ = bounds_.end.segment;
  next_generation_ = log.next_generation;
  hints_ = std::move(log.hints);
  last_skipped_ = log.last_skipped;
  // After a crash or a failed sync, the last write may be only in the cache. The nodes promise what they find.
  if (log.scanned.end != Place{}) LIBRAFT_TRY(lock_.explain(writer_.resume(log.scanned)));
  LIBRAFT_TRY(lock_.explain(groups_.survey()));
  superblock_.resume();
  replayed_ = std::move(log);
  return {};
}

Expected<> Journal::finish_resume() {
  if (is_resumed_) return {};
  LIBRAFT_TRY(lock_.check());
  const Replayed& log = *replayed_;
  if (!is_taken_over_) LIBRAFT_TRY(lock_.explain(take_over(log)));
  is_taken_over_ = true;
  if (bounds_.end.offset == 0) {
    LIBRAFT_TRY(begin_segment({}));
    has_new_segment_ = true;
    if (log.is_salvaged) keep_aside(directory_, log.damaged_files, kKeptDamageBytesMax);
  }
  if (has_new_segment_) LIBRAFT_TRY(write_superblock(Purpose::upkeep));
  replayed_.reset();
  is_resumed_ = true;
  return {};
}

Expected<> Journal::take_over(const Replayed& log) {
  // After a salvage, the superblock must have the states of the groups before a new write hides where the log ended.
  // And the nodes act on each vote that they find (§3.8).
  LIBRAFT_TRY(store_superblock(Purpose::promise, bounds_, log.is_salvaged));
  LIBRAFT_TRY(writer_.remove_remains(log.scanned));
  hint_files_.keep_only(bounds_.first, bounds_.end.segment);
  for (const Hints& hints : log.missing_hints) hint_files_.write(hints);
  return {};
}

// --- Writing -------------------------------------------------------------------------------------------------------

Expected<> Journal::reserve_superblock(const Draft& draft) {
  LIBRAFT_TRY(superblock_.check_files());
  if (!superblock_.has_files()) LIBRAFT_TRY(write_superblock(Purpose::upkeep));
  if (!superblock_.has_files()) return failed_in(directory_.path("mark.*"), errc::no_space);
  return fits_superblock(draft) ? Expected<>{}
                                : with_path(directory_.path("roster.*"), groups_.reserve(index_, draft.bytes()));
}

/// No record adds more than its own size to the state of its group.
bool Journal::fits_superblock(const Draft& draft) {
  if (!superblock_.has_files()) return false;
  if (!needs_salvage(bounds_)) return true;
  for (const Draft::Record& record : draft.records()) groups_.note(record.owner.group);
  return groups_.has_room(index_, draft.bytes());
}

Expected<> Journal::append(const Draft& draft) {
  if (!fits(draft.bytes())) return begin_segment(draft);
  LIBRAFT_TRY(lock_.explain(writer_.append(records_of(draft))));
  const std::uint64_t steps = writer_.end().offset / kCacheStepBytes;
  if (steps > 1 && steps != bounds_.end.offset / kCacheStepBytes) writer_.forget_cache((steps - 1) * kCacheStepBytes);
  const std::lock_guard lock(mutex_);
  return commit(draft);
}

Expected<> Journal::begin_segment(const Draft& draft) {
  const std::uint64_t number = index_.segments().empty() ? 1 : index_.end().segment + 1;
  if (bounds_.end.offset != 0) LIBRAFT_TRY(check_files());
  const std::string head = encode_segment_head(next_generation_);
  LIBRAFT_TRY(lock_.explain(writer_.create(number, head, records_of(draft))));
  begin_hints(number);
  const std::lock_guard lock(mutex_);
  index_.add_segment(number, record_bytes(head.size()));
  return commit(draft);
}

/// The groups open after the log, so a new log begins a hint file before anybody wants it. commit() may give it up.
void Journal::begin_hints(std::uint64_t segment) {
  if (hints_ && hint_files_.are_wanted()) hint_files_.write(*hints_);
  hints_.reset();
  if (bounds_.end.offset == 0 || hint_files_.are_wanted()) hints_ = Hints{segment};
}

Expected<> Journal::commit(const Draft& draft) {
  if (!draft.records().empty() && !hint_files_.are_wanted() && !hint_files_.are_in_use()) hints_.reset();
  if (hints_) hints_->checksum = writer_.checksum();
  const auto apply = [this](RecordType type, const Owner& owner, std::string_view data) {
    if (hints_) hints_->last_record = index_.end().offset;
    return index_.apply(type, owner, data, hints_ ? &hints_->items : nullptr);
  };
  for (const Draft::Record& record : draft.records()) {
    const std::string_view problem = apply(record.type, record.owner, draft.data(record));
    if (!problem.empty()) {
      return failed(errc::invariant_violated,
                    fmt::format("a write of group {}: {}", record.owner.group.value, problem));
    }
    if (record.type != kCopyRecord) groups_.note(record.owner.group);
  }
  if (const std::string_view problem = apply(kPaddingRecord, {}, writer_.padding()); !problem.empty()) {
    return failed(errc::invariant_violated, std::string(problem));
  }
  bounds_.end = index_.end();
  bounds_.checksum = writer_.checksum();
  return {};
}

/// A crash can bring back any of the deleted files. The superblock says that they are leftovers, so the log always
/// loses its oldest segments first, and a tombstone never goes before the records that it cancels.
Expected<> Journal::write_superblock(Purpose purpose) {
  LIBRAFT_TRY(check_files());
  const std::deque<SegmentUse>& segments = index_.segments();
  std::size_t unused = 0;
  while (unused < kDroppedSegmentsMax && unused + 1 < segments.size() && segments[unused].live == 0) ++unused;
  Bounds wanted = bounds_;
  wanted.first += unused;
  LIBRAFT_TRY(lock_.explain(store_superblock(purpose, wanted, needs_salvage(wanted))));
  for (; bounds_.first < wanted.first; ++bounds_.first) {
    {
      const std::lock_guard lock(mutex_);
      index_.drop_oldest_segment();  // first, so that a reader that misses the file knows why
    }
    retired_.add_segment(bounds_.first);
  }
  if (unused != 0) hint_files_.keep_only(bounds_.first, bounds_.end.segment);
  return {};
}

/// A full disk must not stop the votes. An outdated manifest would hide them, so the superblock then has none. The
/// files of the old manifest mostly make room for a new one. With `needs_groups`, the old superblock stays instead.
Expected<> Journal::store_superblock(Purpose purpose, const Bounds& bounds, bool needs_groups) {
  auto appendix = groups_.prepare(index_, next_generation_);
  if (!appendix && (needs_groups || appendix.error() != errc::no_space)) {
    return failed_in(directory_.path("roster.*"), appendix.error());
  }
  LIBRAFT_TRY(superblock_.write(purpose, superblock_of(bounds, appendix ? *appendix : std::string())));
  recorded_ = bounds;
  const bool has_freed = !superblock_.needs_repair() && groups_.remove_replaced();
  return appendix || !has_freed ? Expected<>{} : unless_full(store_superblock(Purpose::upkeep, bounds, true));
}

Expected<> Journal::check_files() {
  LIBRAFT_TRY(lock_.check());
  return writer_.check_file();
}

}  // namespace libraft::storage::shared
