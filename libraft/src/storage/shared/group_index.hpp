// GroupIndex: what each group has after the records so far, and where it is. Recovery and writes change it in the same
// way.
#pragma once

#include <libraft/types.hpp>

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "base/to_size.hpp"
#include "storage/failures.hpp"
#include "storage/shared/records.hpp"

namespace libraft::storage::shared {

/// The entries of one record that are still in the log of their group.
struct Extent {
  LogIndex first;
  std::uint64_t segment = 0;
  std::uint32_t offset = 0;
  std::uint32_t bytes = 0;  ///< of the whole record
  std::uint32_t count = 0;

  [[nodiscard]] LogIndex end() const { return {first.value + count}; }
  [[nodiscard]] Place place() const { return {segment, offset}; }
  /// Returns true if a start has found no intact record of the entries. They keep `segment` alive until their repair.
  [[nodiscard]] bool is_lost() const { return offset == 0; }
};

struct Group {
  std::uint64_t generation = 0;
  /// The segment of the newest state record. It is zero while a recovery has seen only changes, because the older state
  /// record was deleted. `state` is then unknown, and `extents` may have gaps.
  std::uint64_t state_segment = 0;
  std::uint64_t state_bytes = 0;
  GroupState state;
  std::vector<Extent> extents;  ///< ascending by index, which is not the order of their places
};

struct SegmentUse {
  std::uint64_t number = 0;
  std::uint64_t end = 0;   ///< the position after its last record
  std::uint64_t live = 0;  ///< the bytes of the records that a group still needs
};

/// Invariant: the segments have consecutive numbers. Each extent and each state record counts as live in one of them.
class GroupIndex {
 public:
  /// Continues the log with a segment whose first record ends at `end`.
  void add_segment(std::uint64_t number, std::uint64_t end) { segments_.push_back({number, end, 0}); }
  /// The oldest segment must have no live records.
  void drop_oldest_segment() { segments_.pop_front(); }
  /// Applies the next record of the last segment. Returns what is wrong with it, or an empty string. If `hints` is
  /// not null, it gets an item for the record.
  [[nodiscard]] std::string_view apply(RecordType type, const Owner& owner, std::string_view data, std::string* hints);
  /// Does the same with the first item of `hints`, and removes the item. `owner` gets that of the record.
  [[nodiscard]] std::string_view apply_hint(std::string_view& hints, Owner& owner);
  /// Notes that each group may have lost entries.
  void suspect_all();
  /// Forgets the entries before the start of each group. A repair that a crash has interrupted leaves such copies.
  void trim_all();

  // After damage, these three build the index in this order, once it has all segments.

  /// Adds a group without extents. Its state counts as a record of the last segment.
  void restore(const Owner& owner, GroupState state);
  /// Takes the next intact change or copy as the place of those entries that the state of its group names.
  void locate(const Place& place, const Record& record);
  /// Gives all other entries a lost extent, and returns their groups.
  [[nodiscard]] std::vector<Owner> fill_holes();

  /// Null if the group has no data.
  [[nodiscard]] const Group* find(GroupId group) const;
  [[nodiscard]] const std::unordered_map<GroupId, Group>& groups() const { return groups_; }
  [[nodiscard]] const std::deque<SegmentUse>& segments() const { return segments_; }
  [[nodiscard]] Place end() const { return {segments_.back().number, segments_.back().end}; }

 private:
  [[nodiscard]] std::string_view apply_decoded(const RecordFacts& facts);
  [[nodiscard]] std::string_view apply_change(Group& group, const Extent& record);
  [[nodiscard]] std::string_view apply_copy(Group& group, const Extent& record);
  void release_state(const Group& group);
  /// Lets no extent contain both `at` and the entry before it.
  void split(Group& group, LogIndex at);
  void drop_before(Group& group, LogIndex first);
  void drop_from(Group& group, LogIndex from);
  /// Drops the extents outside of the log of the group.
  void trim(Group& group);
  void erase(Group& group, std::vector<Extent>::iterator from, std::vector<Extent>::iterator to);
  [[nodiscard]] std::uint64_t& live(std::uint64_t segment) {
    return segments_[base::to_size(segment - segments_.front().number)].live;
  }

  std::unordered_map<GroupId, Group> groups_;
  std::deque<SegmentUse> segments_;
  Change change_;  // of the current record; a member, so that it keeps its memory
};

/// Returns the first extent that ends after `index`.
[[nodiscard]] std::size_t extent_from(const Group& group, LogIndex index);
/// Returns a sentence about a lost extent.
[[nodiscard]] std::string describe_lost(GroupId group, const Extent& extent);
/// Returns about how many bytes the entries of the group take in the log.
[[nodiscard]] std::uint64_t entry_bytes(const Group& group);
/// Returns what a storage reports of the group after open() or salvage().
[[nodiscard]] Expected<RecoveredState> recovered_state(GroupId id, const Group& group,
                                                       const std::optional<SnapshotMeta>& snapshot);

}  // namespace libraft::storage::shared
