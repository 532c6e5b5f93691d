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

OpenLog::OpenLog(const std::string& folder, const SharedLogOptions& options)
    : directory_(options.files, folder),
      journal_(directory_, std::clamp(options.segment_bytes, kFileBytesMin, kFileBytesMax), options.may_open_lazily),
      snapshots_(directory_),
      cleaner_(journal_, snapshots_, faults_, options),
      commit_(journal_, cleaner_, faults_, options),
      queue_(commit_, options),
      scrub_(journal_, snapshots_, cleaner_, faults_) {}

OpenLog::~OpenLog() {
  if (is_open_) commit_.settle();
}

Fault OpenLog::open() {
  shortage_ = advance_opening();
  if (!shortage_) return {{}, remarks_};
  if (shortage_.error != errc::no_space) return shortage_;
  if (!is_replayed_) {
    // Only a folder without files is known to have no groups.
    const auto names = directory_.list();
    if (names ? !names->empty() : names.error() != std::errc::no_such_file_or_directory) return shortage_;
  }
  add_text(remarks_, " ", shortage_.detail + ". The groups of this log wait for space.");
  return {{}, remarks_};
}

Fault OpenLog::finish_opening(Seen& seen) {
  if (is_open_) return {};
  const std::lock_guard lock(opening_mutex_);
  if (is_open_) return {};
  if (Fault fault = faults_.of_log()) return fault;
  // Thousands of nodes may wait, and each attempt writes the states of all of them.
  const bool is_first = !std::exchange(seen.has_waited, true);
  if (opening_rounds_.is_due(seen.opening) || is_first) shortage_ = advance_opening();
  if (shortage_ && shortage_.error != errc::no_space) faults_.fail(shortage_);
  return shortage_;
}

Fault OpenLog::advance_opening() {
  if (Fault fault = is_replayed_ ? Fault{} : replay()) return fault;
  is_replayed_ = true;
  // A tombstone must be durable before the files of its group are removed.
  if (Fault fault = journal_.finish_resume()) return fault;
  if (Fault fault = snapshots_.resume()) return fault;
  static_cast<void>(measure());
  is_open_ = true;
  return {};
}

Fault OpenLog::replay() {
  auto log = journal_.replay();
  if (!log) return log.fault();
  if (Fault fault = snapshots_.survey(*log)) return fault;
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

Fault OpenLog::remove(GroupId group) {
  const Owner owner{group, journal_.inspect([group](const GroupIndex& index) {
                      const Group* const found = index.find(group);
                      return found != nullptr ? found->generation : 0;
                    })};
  if (owner.generation == 0) return faults_.of_log();
  Seen seen;
  if (Fault fault = finish_opening(seen)) return fault;
  if (Fault fault = queue_.run({.kind = Request::Kind::removal, .group = group})) return fault;
  snapshots_.remove(owner);
  faults_.forget(owner);
  return {};
}

Fault OpenLog::tend(Seen& seen) {
  return is_due(tend_rounds_, seen.tend) ? queue_.tend() : Fault{};
}

/// The storages that do not scrub report a complete pass, so that their nodes pause.
Outcome<Scrubbed> OpenLog::scrub(Seen& seen, std::size_t bytes) {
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
  faults_.fail(has_freed.fault());
  return has_freed.error();
}

// --- The scrub -----------------------------------------------------------------------------------------------------

Outcome<Scrubbed> LogScrub::step(std::size_t bytes) {
  ScrubBudget budget(bytes);
  const auto has_segments = verify_segments(budget);
  Fault fault = has_segments.fault();
  while (!fault && *has_segments && budget.left() > 0) {
    if (version_) {
      fault = verify_snapshot(budget);
    } else if (const auto owner = snapshots_.next_with_snapshot(owner_)) {
      owner_ = *owner;
      version_ = snapshots_.files_of(owner_).version;
    } else {
      segments_.restart();
      owner_ = {};
      return Scrubbed{budget.used + journal_.verify_superblock(), true};
    }
  }
  if (!fault || is_too_many_files(fault.error)) return Scrubbed{budget.used, false};
  // The damage may be that of another group than the one which scrubs.
  if (fault.error == errc::corrupt_data) fault.error = std::make_error_code(std::errc::bad_message);
  return fault;
}

Outcome<bool> LogScrub::verify_segments(ScrubBudget& budget) {
  const auto ends = [this] {
    return journal_.inspect([](const GroupIndex& index) {
      std::vector<Place> places;
      for (const SegmentUse& segment : index.segments()) places.push_back({segment.number, segment.end});
      return places;
    });
  };
  auto is_complete = segments_.step(journal_.directory(), ends, budget);
  if (is_complete.error() != errc::corrupt_data) return is_complete;
  cleaner_.evacuate(segments_.failed_segment());
  return Fault{errc::corrupt_data, is_complete.fault().detail + ". The log moves the intact records out of this file"};
}

Fault LogScrub::verify_snapshot(ScrubBudget& budget) {
  Fault fault;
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
    fault = file.fault();
    if (is_too_many_files(fault.error)) return fault;
    if (file) snapshot_ = *std::move(file);
  }
  if (!fault) fault = budget.verify(*snapshot_, std::min(kBlockBytes, budget.limit));
  if (!fault && snapshot_->verified < snapshot_->meta.size) return {};
  snapshot_.reset();
  // The damage of a snapshot that was replaced or removed meanwhile does no harm.
  const std::uint64_t version = *std::exchange(version_, std::nullopt);
  if (version == 0 || version != snapshots_.files_of(owner_).version) return {};
  if (fault.error == errc::corrupt_data) faults_.report_damage(owner_, fault.detail);
  return fault;
}

}  // namespace libraft::storage::shared
