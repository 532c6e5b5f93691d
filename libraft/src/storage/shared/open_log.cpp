#include "storage/shared/open_log.hpp"

#include <algorithm>
#include <utility>

namespace libraft::storage::shared {
namespace {

constexpr std::uint64_t kFileBytesMin = 4u << 10;
constexpr std::uint64_t kFileBytesMax = 1u << 30;
/// What it costs to open a snapshot, so that a step of the scrub does not open thousands of empty ones.
constexpr std::uint64_t kOpeningBytes = 16u << 10;

}  // namespace

OpenLog::OpenLog(const std::string& folder, const SharedLogOptions& options, const LogSettings& settings)
    : directory_(options.files, folder),
      journal_(directory_, std::clamp(options.segment_bytes, kFileBytesMin, kFileBytesMax), settings.may_open_lazily),
      snapshots_(directory_),
      cleaner_(journal_, snapshots_, faults_, options),
      commit_(journal_, cleaner_, faults_, options),
      queue_(commit_, options, settings),
      scrub_(journal_, snapshots_, cleaner_, faults_) {}

OpenLog::~OpenLog() {
  if (is_open_) commit_.settle();
}

Expected<std::string> OpenLog::open() {
  shortage_ = advance_opening();
  if (shortage_.has_value()) return remarks_;
  LIBRAFT_TRY(unless_full(shortage_));
  if (!is_replayed_) {
    // Only a folder without files is known to have no groups.
    const auto names = directory_.list();
    if (names ? !names->empty() : error_of(names) != std::errc::no_such_file_or_directory) LIBRAFT_TRY(shortage_);
  }
  add_text(remarks_, " ", reason_of(shortage_) + ". The groups of this log wait for space.");
  return remarks_;
}

Expected<> OpenLog::finish_opening(Seen& seen) {
  if (is_open_) return {};
  const std::lock_guard lock(opening_mutex_);
  if (is_open_) return {};
  LIBRAFT_TRY(faults_.of_log());
  // Thousands of nodes may wait, and each attempt writes the states of all of them.
  const bool is_first = !std::exchange(seen.has_waited, true);
  if (opening_rounds_.is_due(seen.opening) || is_first) shortage_ = advance_opening();
  if (!unless_full(shortage_).has_value()) faults_.fail(shortage_.error());
  return shortage_;
}

Expected<> OpenLog::advance_opening() {
  if (!is_replayed_) LIBRAFT_TRY(replay());
  is_replayed_ = true;
  // A tombstone must be durable before the files of its group are removed.
  LIBRAFT_TRY(journal_.finish_resume());
  LIBRAFT_TRY(snapshots_.resume());
  static_cast<void>(measure());
  is_open_ = true;
  return {};
}

Expected<> OpenLog::replay() {
  auto log = journal_.replay();
  LIBRAFT_TRY(log);
  LIBRAFT_TRY(snapshots_.survey(*log));
  remarks_ = log->scanned.remarks;
  was_salvaged_ = log->is_salvaged;
  // The log can be replayed again only when all groups have left the old segments.
  if (log->is_salvaged) cleaner_.evacuate(log->index.end().segment);
  for (const Owner& owner : log->damaged_groups) faults_.report_damage(owner, log->damage);
  return journal_.resume(*std::move(log));
}

bool OpenLog::claim(GroupId group) {
  const std::lock_guard lock(mutex_);
  const bool is_new = claimed_.insert(group).second;
  claims_ = claimed_.size();
  return is_new;
}

void OpenLog::release(GroupId group) {
  const std::lock_guard lock(mutex_);
  claimed_.erase(group);
  claims_ = claimed_.size();
}

Expected<> OpenLog::remove(GroupId group) {
  const Owner owner{group, journal_.inspect([group](const GroupIndex& index) {
                      const Group* const found = index.find(group);
                      return found != nullptr ? found->generation : 0;
                    })};
  if (owner.generation == 0) return faults_.of_log();
  Seen seen;
  LIBRAFT_TRY(finish_opening(seen));
  LIBRAFT_TRY(queue_.run({.kind = Request::Kind::removal, .group = group}));
  snapshots_.remove(owner);
  faults_.forget(owner);
  return {};
}

Expected<> OpenLog::tend(Seen& seen) {
  return is_due(tend_rounds_, seen.tend) ? queue_.tend() : Expected<>{};
}

/// The storages that do not scrub report a complete pass, so that their nodes pause.
Expected<Scrubbed> OpenLog::scrub(Seen& seen, std::size_t bytes) {
  // A storage whose turn it is not must not take the lock, or the one in the middle of a pass would pause too.
  if (!is_due(scrub_rounds_, seen.scrub)) return Scrubbed{};
  const std::unique_lock lock(scrub_mutex_, std::try_to_lock);
  return lock ? scrub_.step(bytes) : Scrubbed{};
}

Result<std::uint64_t> OpenLog::free_bytes(Seen& seen) {
  if (is_due(free_bytes_rounds_, seen.free_bytes) || newest_segment() != cached_for_) return measure();
  const std::lock_guard lock(mutex_);
  return free_bytes_;
}

std::uint64_t OpenLog::newest_segment() const {
  return journal_.inspect([](const GroupIndex& index) { return index.end().segment; });
}

/// Files that wait for their removal or their next use must not make the nodes refuse commands.
Result<std::uint64_t> OpenLog::measure() {
  auto free = directory_.files().free_bytes(directory_.path());
  const bool is_short = free && *free / kFilesInFreeSpace < journal_.segment_bytes();
  cleaner_.set_short_of_space(is_short);
  lacks_inodes_ = directory_.files().lacks_inodes(directory_.path());
  cached_for_ = is_short ? 0 : newest_segment();
  if (is_short) {
    journal_.retired().remove_surplus();
    journal_.retired().remove_spares();
    free = directory_.files().free_bytes(directory_.path());
  }
  const std::lock_guard lock(mutex_);
  free_bytes_ = free;
  return free;
}

Result<bool> OpenLog::reclaim(Seen& seen) {
  if (!is_due(reclaim_rounds_, seen.reclaim)) return false;
  const std::unique_lock lock(reclaim_mutex_, std::try_to_lock);
  if (!lock) return false;
  const auto has_freed = journal_.retired().reclaim();
  if (has_freed) return *has_freed;
  faults_.fail(has_freed.error());
  return error_of(has_freed);
}

// --- The scrub -----------------------------------------------------------------------------------------------------

Expected<Scrubbed> LogScrub::step(std::size_t bytes) {
  ScrubBudget budget(bytes);
  const auto has_segments = verify_segments(budget);
  auto verified = has_segments.transform([](bool) {});
  while (verified.has_value() && *has_segments && budget.left() > 0) {
    if (version_) {
      verified = verify_snapshot(budget);
    } else if (const auto owner = snapshots_.next_with_snapshot(owner_)) {
      owner_ = *owner;
      version_ = snapshots_.files_of(owner_).version;
    } else {
      segments_.restart();
      owner_ = {};
      return Scrubbed{budget.used + journal_.verify_superblock(), true};
    }
  }
  const std::error_code error = error_of(verified);
  if (!error || is_too_many_files(error)) return Scrubbed{budget.used, false};
  // The damage may be that of another group than the one which scrubs.
  return failed(error == errc::corrupt_data ? std::make_error_code(std::errc::bad_message) : error,
                reason_of(verified));
}

Expected<bool> LogScrub::verify_segments(ScrubBudget& budget) {
  const auto ends = [this] {
    return journal_.inspect([](const GroupIndex& index) {
      std::vector<Place> places;
      for (const SegmentUse& segment : index.segments()) places.push_back({segment.number, segment.end});
      return places;
    });
  };
  auto is_complete = segments_.step(journal_.directory(), ends, budget);
  if (error_of(is_complete) != errc::corrupt_data) return is_complete;
  cleaner_.evacuate(segments_.failed_segment());
  return failed(errc::corrupt_data, reason_of(is_complete) + ". The log moves the intact records out of this file");
}

Expected<> LogScrub::verify_snapshot(ScrubBudget& budget) {
  Expected<> verified;
  if (!snapshot_) {
    budget.used += kOpeningBytes;
    const auto identity = journal_.inspect([this](const GroupIndex& index) {
      const Group* const group = index.find(owner_.group);
      const bool is_alive = group != nullptr && group->generation == owner_.generation;
      return is_alive ? std::optional(group->state.identity) : std::nullopt;
    });
    if (!identity) {
      version_.reset();  // the file of a removed group goes a moment after its tombstone
      return {};
    }
    auto file = open_to_scrub(snapshots_.directory(), snapshot_name(owner_), *identity);
    verified = std::move(file).transform([this](SnapshotFile opened) { snapshot_ = std::move(opened); });
    if (is_too_many_files(error_of(verified))) return verified;
  }
  if (verified.has_value()) verified = budget.verify(*snapshot_, std::min(kBlockBytes, budget.limit));
  if (verified.has_value() && snapshot_->verified < snapshot_->meta.size) return {};
  snapshot_.reset();
  // The damage of a snapshot that was replaced or removed meanwhile does no harm.
  const std::uint64_t version = *std::exchange(version_, std::nullopt);
  if (version == 0 || version != snapshots_.files_of(owner_).version) return {};
  if (error_of(verified) == errc::corrupt_data) faults_.report_damage(owner_, reason_of(verified));
  return verified;
}

}  // namespace libraft::storage::shared
