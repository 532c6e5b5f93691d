// How the map replays what the placement group has stored before its state machine version 3.
//
// A host may apply such an entry at any later time. Its effect must not change, or the maps of the hosts would diverge.
#pragma once

#include "base/index_bump.hpp"
#include "placement/map/cluster_map.hpp"

#include <cstdint>

namespace libraft::placement {

/// The formats of a snapshot. Each one adds fields to the one before.
enum class MapFormat : std::uint8_t { first = 1, lineage, conditions, branches, verdicts, outages };

/// The meaning of the commands of an entry with this state machine version.
struct ReplayRules {
  std::uint32_t version = kPlacementVersion;

  /// Returns true if the map refuses a drain, a new group or a higher factor for which the hosts lack room.
  [[nodiscard]] bool checks_room() const { return version >= 1; }
  /// Returns true if a group keeps its factor when it reports more voters than before, but still too few.
  [[nodiscard]] bool lets_groups_grow_back() const { return version >= 2; }
};

/// Returns true if a report with another founder replaces the history of a running group. Release 0.11.0 has recorded a
/// recovery in this way. The rule holds in each version.
[[nodiscard]] inline bool announces_recovery(const ReportGroup& report, const GroupEntry& group) {
  return base::is_bumped(report.commit) && report.commit > group.seen_at;
}

}  // namespace libraft::placement
