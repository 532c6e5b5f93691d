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
/// Each group takes a snapshot whenever the log has been written anew. So the snapshots add a quarter to the writes, as
/// with the default of CoreOptions::snapshot_growth_factor.
constexpr std::uint64_t kLogBytesOfSnapshotByte = 4;
/// The oldest segment of a long log is emptied once at most this part of it is live.
constexpr std::uint64_t kMostlyDeadPart = 4;

}  // namespace

bool Cleaner::has_work() const {
  const std::deque<SegmentUse>& segments = journal_.index().segments();
  if (segments.size() == 1) return false;
  if (segments.front().number <= damaged_) return true;
  std::uint64_t live = 0;
  std::uint64_t garbage = 0;
  // The copies get padding too. If that counted as garbage, rewriting might never end.
  const std::uint64_t padding = journal_.page_bytes();
  for (auto segment = segments.begin(); segment + 1 != segments.end(); ++segment) {
    live += segment->live;
    garbage += segment->end - std::min(segment->end, segment->live + padding);
  }
  // The states of idle groups and the entries behind snapshots stay there, however many snapshots follow.
  const SegmentUse& oldest = segments.front();
  if ((oldest.live + padding) * kMostlyDeadPart <= oldest.end && last_surplus_segment() != 0) return true;
  return garbage > (is_short_of_space_ ? std::max(live / kShortSpaceEffort, kGarbageBytesMin)
                                       : std::max(live, journal_.segment_bytes()));
}

std::uint64_t Cleaner::goal() const {
  return is_short_of_space_ ? log_bytes_goal_ : std::max(log_bytes_goal_, kLogBytesOfSnapshotByte * snapshots_.bytes());
}

std::uint64_t Cleaner::last_surplus_segment() const {
  const std::deque<SegmentUse>& segments = journal_.index().segments();
  const std::uint64_t bytes_max = goal();
  std::uint64_t bytes = segments.back().end;
  for (auto segment = segments.rbegin() + 1; segment != segments.rend(); ++segment) {
    bytes += segment->end;
    if (bytes > bytes_max) return segment->number;
  }
  return 0;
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
      if (error_of(entries) == errc::corrupt_data) faults_.report_damage(owner, reason_of(entries));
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
  // The requests must not wait for the oldest segment to go: a group there may never take its snapshot.
  const std::uint64_t last = std::max(last_surplus_segment(), has_work() ? oldest : 0);
  if (last == 0) return;
  std::vector<GroupId> groups(newcomers.begin(), newcomers.end());
  if (std::exchange(asked_for_, ends) != ends) {
    groups.clear();
    for (const auto& [id, group] : journal_.index().groups()) groups.push_back(id);
    std::sort(groups.begin(), groups.end());
  }
  const std::uint64_t small = std::max(journal_.segment_bytes() / kSmallPartOfSegment, kSmallBytesMin);
  const auto is_there = [last](const Extent& extent) { return extent.segment <= last; };
  for (const GroupId id : groups) {
    const Group* const group = journal_.index().find(id);
    if (group == nullptr || std::none_of(group->extents.begin(), group->extents.end(), is_there)) continue;
    if (entry_bytes(*group) >= std::max(small, snapshots_.files_of({id, group->generation}).bytes))
      on_snapshot_wanted_(id);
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
