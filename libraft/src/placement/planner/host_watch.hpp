// HostWatch: judges the hosts by the heartbeats of the placement group, on its leader.
//
// A dead host is replaced as after the store timeouts of PD and CockroachDB. That only moves replicas, so a wrong
// judgement costs work, and never data (docs/decisions/0048).
#pragma once

#include "placement/planner/planner.hpp"

#include <libraft/export.hpp>
#include <libraft/status.hpp>

#include <map>
#include <optional>
#include <vector>

namespace libraft::placement {

/// Invariant: all times are from the present term, so each leader measures a whole delay itself.
class LIBRAFT_EXPORT HostWatch {
 public:
  struct Delays {
    Duration silent;
    Duration down;
    std::optional<Duration> dead;  ///< see HostSetup::replace_after
  };

  explicit HostWatch(Delays delays) : delays_(delays) {}

  /// Call it in each round of the leader. Adds a command to `notes` for each host that the map describes otherwise.
  [[nodiscard]] Liveness look(const ClusterMap& map, const Status& leader, TimePoint now, std::vector<Command>& notes);

 private:
  struct Times {
    TimePoint excused_until;  ///< earlier silence does not count
    TimePoint up_since;
  };

  const Delays delays_;
  Term term_;
  std::map<NodeId, Times> times_;
};

}  // namespace libraft::placement
