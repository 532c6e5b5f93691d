// The survey: the one step that rebuilds a map which is older than the replicas, as after a recovery of the placement.
//
// Each host surveys its own replicas before it acts on the map. A survey from one place would miss the hosts that
// return after the recovery. The configuration of a group is the truth about its members, so the map follows the
// replicas.
#pragma once

#include "placement/verdict.hpp"

#include <libraft/export.hpp>

#include <functional>
#include <map>
#include <vector>

namespace libraft::placement {

struct Survey {
  std::vector<Command> corrections = {};
  bool is_ahead = false;  ///< the map has missed a recovery of the group, and so says nothing about this replica
};

[[nodiscard]] LIBRAFT_EXPORT Survey survey_of(const ClusterMap& map, const SeenReplica& seen);
/// Returns the histories of groups that this host knows to be deleted. `is_deleted` asks its records, which outlast a
/// recovery of the placement. They keep an id after a restore, but then the map has forgotten that id too.
[[nodiscard]] LIBRAFT_EXPORT std::map<GroupId, Incarnation> deleted_histories(
    const ClusterMap& map, const std::function<bool(GroupId)>& is_deleted);
/// Tells the map the members that a replica has. See ReportGroup for the indexes.
[[nodiscard]] LIBRAFT_EXPORT ReportGroup report_of(const ClusterMap& map, const Status& status, LogIndex commit,
                                                   LogIndex revision = {});

}  // namespace libraft::placement
