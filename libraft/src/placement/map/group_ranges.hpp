// GroupRanges: a set of ids of groups that takes room only for each run of consecutive ones.
#pragma once

#include "placement/map/persistent_map.hpp"

#include <algorithm>

namespace libraft::placement {

/// Invariant: no two ranges overlap or touch.
class GroupRanges {
 public:
  /// The last id of each range, by its first one.
  [[nodiscard]] const PersistentMap<GroupId>& ranges() const { return ranges_; }
  [[nodiscard]] bool contains(GroupId group) const {
    const auto* const range = ranges_.floor(group);
    return range != nullptr && group <= range->second;
  }

  void add(GroupId group) { add(group, group); }
  void add(GroupId first, GroupId last) {
    while (const auto* const range = ranges_.floor({std::max(last.value, last.value + 1)})) {
      const auto [from, to] = *range;
      if (to < first && to.value + 1 < first.value) break;
      first = std::min(first, from);
      last = std::max(last, to);
      ranges_.erase(from);
    }
    ranges_.put(first, last);
  }

  friend bool operator==(const GroupRanges&, const GroupRanges&) = default;

 private:
  PersistentMap<GroupId> ranges_;
};

}  // namespace libraft::placement
