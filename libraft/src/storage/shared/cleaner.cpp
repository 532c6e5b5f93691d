#include "storage/shared/cleaner.hpp"

#include <libraft/error.hpp>

#include <algorithm>
#include <string>
#include <utility>

namespace libraft::storage::shared {
namespace {

/// More than the first records of the segments that a rewrite fills, so that rewriting ends.
constexpr std::uint64_t kGarbageBytesMin = 4u << 10;
/// If space is short, the cleaner copies up to this many bytes to free one.
constexpr std::uint64_t kShortSpaceEffort = 8;
/// Entries are cheaper to copy than to replace by a snapshot if they take less than this part of a segment.
constexpr std::uint64_t kSmallPartOfSegment = 1024;
constexpr std::uint64_t kSmallBytesMin = 1u << 10;

}  // namespace

bool Cleaner::has_work() const {
  const std::deque<SegmentUse>& segments = journal_.index().segments();
  if (segments.size() == 1) return false;
  if (segments.front().number <= damaged_) return true;
  std::uint64_t live = 0;
  std::uint64_t garbage = 0;
  // The copies get padding too. If that counted as garbage, rewriting might never end.
  const std::uint64_t padding = journal_.layout() == Layout::aligned ? journal_.page_bytes() : 0;
  for (auto segment = segments.begin(); segment + 1 != segments.end(); ++segment) {
    live += segment->live;
    garbage += segment->end - std::min(segment->end, segment->live + padding);
  }
  return garbage > (is_short_of_space_ ? std::max(live / kShortSpaceEffort, kGarbageBytesMin)
                                       : std::max(live, journal_.segment_bytes()));
}

void Cleaner::add_copies(Draft& draft, std::uint64_t bytes) {
  const SegmentUse& oldest = journal_.index().segments().front();
  if (oldest.live == 0) return;
  if (segment_ != oldest.number || groups_.empty()) {
    segment_ = oldest.number;
    groups_ = groups_in(segment_);
    is_blocked_ = false;
  }
  ExtentReader reader(journal_);
  while (!groups_.empty() && copy_group(groups_.back(), reader, draft, bytes)) groups_.pop_back();
  if (groups_.empty() && is_blocked_) pause();
}

bool Cleaner::copy_group(GroupId id, ExtentReader& reader, Draft& draft, std::uint64_t bytes) {
  const Group* const group = journal_.index().find(id);
  if (group == nullptr) return true;
  const Owner owner{id, group->generation};
  for (const Extent& extent : group->extents) {
    if (extent.segment != segment_) continue;
    if (draft.bytes() >= bytes) return false;
    const auto entries = reader.read(id, extent);
    if (!entries) {
      if (entries.error() == errc::corrupt_data) faults_.report_damage(owner, entries.fault().detail);
      is_blocked_ = true;
      return true;
    }
    for (const EntryView& entry : *entries) draft.add_copy(owner, entry);
  }
  if (group->state_segment != segment_) return true;
  if (draft.bytes() >= bytes) return false;
  draft.add_state(owner, group->state);
  return true;
}

/// Sorted, so that equal calls give equal files.
std::vector<GroupId> Cleaner::groups_in(std::uint64_t segment) const {
  const auto is_there = [segment](const Extent& extent) { return extent.segment == segment; };
  std::vector<GroupId> found;
  for (const auto& [id, group] : journal_.index().groups()) {
    if (group.state_segment == segment || std::any_of(group.extents.begin(), group.extents.end(), is_there)) {
      found.push_back(id);
    }
  }
  std::sort(found.begin(), found.end());
  return found;
}

void Cleaner::ask_for_snapshots() {
  std::unique_lock lock(mutex_);
  const std::set<GroupId> newcomers = std::exchange(newcomers_, {});
  lock.unlock();
  const std::deque<SegmentUse>& segments = journal_.index().segments();
  const std::uint64_t oldest = segments.front().number;
  const std::uint64_t ends = oldest + segments.back().number;
  if (!on_snapshot_wanted_ || segments.size() == 1 || (asked_for_ == ends && newcomers.empty())) return;
  std::uint64_t bytes = 0;
  for (const SegmentUse& segment : segments) bytes += segment.end;
  if (bytes <= log_bytes_goal_ && !has_work()) return;
  const bool asks_all = std::exchange(asked_for_, ends) != ends;
  const std::uint64_t small = std::max(journal_.segment_bytes() / kSmallPartOfSegment, kSmallBytesMin);
  const auto is_there = [oldest](const Extent& extent) { return extent.segment == oldest; };
  for (const GroupId id : asks_all ? groups_in(oldest) : std::vector(newcomers.begin(), newcomers.end())) {
    const Group* const group = journal_.index().find(id);
    if (group == nullptr || entry_bytes(*group) < small) continue;
    if (std::any_of(group->extents.begin(), group->extents.end(), is_there)) on_snapshot_wanted_(id);
  }
}

void Cleaner::ask_again(GroupId group) {
  const std::lock_guard lock(mutex_);
  newcomers_.insert(group);
}

void Cleaner::pause() {
  is_paused_ = true;
  groups_.clear();
}

void Cleaner::evacuate(std::uint64_t segment) {
  std::uint64_t known = damaged_;
  while (known < segment && !damaged_.compare_exchange_weak(known, segment)) {
  }
}

}  // namespace libraft::storage::shared
