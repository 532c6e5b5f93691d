#include "storage/shared/open_log.hpp"

#include <libraft/error.hpp>
#include <libraft/storage/posix_file_system.hpp>

#include <algorithm>
#include <utility>

namespace libraft::shared {
namespace {

constexpr std::uint64_t kFileBytesMin = 4u << 10;
constexpr std::uint64_t kFileBytesMax = 1u << 30;

}  // namespace

OpenLog::OpenLog(const std::string& folder, const SharedLogOptions& options)
    : files_(options.files == nullptr ? posix_file_system()
                                      : std::shared_ptr<FileSystem>(std::shared_ptr<void>(), options.files)),
      journal_(files_, folder, std::clamp(options.segment_bytes, kFileBytesMin, kFileBytesMax),
               options.may_open_lazily),
      snapshots_(files_, folder + "/snapshots"),
      cleaner_(journal_, faults_, options),
      commit_(journal_, cleaner_, faults_, options),
      queue_(commit_, options),
      scrub_(journal_, snapshots_, cleaner_, faults_) {}

OpenLog::~OpenLog() {
  if (is_open_) commit_.settle();
}

Fault OpenLog::open() {
  std::string why;
  auto log = journal_.replay(why);
  if (!log) return {log.error(), why};
  if (Fault fault = snapshots_.survey(*log)) return fault;
  std::string remarks = log->remarks;
  was_salvaged_ = log->is_salvaged;
  // The log can be replayed again only when all groups have left the old segments.
  if (log->is_salvaged) cleaner_.evacuate(log->index.end().segment);
  for (const Owner& owner : log->damaged_groups) faults_.report_damage(owner, why);
  // A tombstone must be durable before the files of its group are removed.
  if (Fault fault = journal_.resume(*std::move(log))) return fault;
  if (Fault fault = snapshots_.resume()) return fault;
  static_cast<void>(measure());
  is_open_ = true;
  return {{}, std::move(remarks)};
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
  if (Fault fault = queue_.run({.kind = Request::Kind::removal, .group = group})) return fault;
  snapshots_.remove(owner);
  faults_.forget(owner);
  return {};
}

Fault OpenLog::tend(Seen& seen) {
  return is_due(tend_rounds_, seen.tend) ? queue_.tend() : Fault{};
}

/// The storages that do not scrub report a complete pass, so that their nodes pause.
Result<Scrubbed> OpenLog::scrub(Seen& seen, std::size_t bytes, std::string& why) {
  // A storage whose turn it is not must not take the lock, or the one in the middle of a pass would pause too.
  if (!is_due(scrub_rounds_, seen.scrub)) return Scrubbed{};
  const std::unique_lock lock(scrub_mutex_, std::try_to_lock);
  return lock ? scrub_.step(bytes, why) : Scrubbed{};
}

Result<std::uint64_t> OpenLog::free_bytes(Seen& seen) {
  if (is_due(free_bytes_rounds_, seen.free_bytes)) return measure();
  const std::lock_guard lock(mutex_);
  return free_bytes_;
}

/// Files that wait for their removal or their next use must not make the nodes refuse commands.
Result<std::uint64_t> OpenLog::measure() {
  auto free = files_->free_bytes(journal_.folder());
  const bool is_short = free && *free / wal::kFilesInFreeSpace < journal_.segment_bytes();
  cleaner_.set_short_of_space(is_short);
  if (is_short) {
    journal_.retired().remove_surplus();
    journal_.retired().remove_spares();
    free = files_->free_bytes(journal_.folder());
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
  if (!has_freed) faults_.fail({has_freed.error(), journal_.folder() + ": " + has_freed.error().message()});
  return has_freed;
}

}  // namespace libraft::shared
