// VoterWatch: judges the voters of the groups that this host leads, by what their leaders know (docs/decisions/0066).
//
// A verdict only moves a replica, so a wrong one costs work, and never data.
#pragma once

#include "placement/map/cluster_map.hpp"

#include <libraft/export.hpp>
#include <libraft/status.hpp>

#include <map>
#include <optional>
#include <vector>

namespace libraft::placement {

/// Keeps a debt for each voter, which grows while the voter is of no use, and otherwise shrinks. So one that flaps is
/// judged too, and none earlier than after a whole delay.
class LIBRAFT_EXPORT VoterWatch {
 public:
  struct Delays {
    std::optional<Duration> voter;  ///< see HostSetup::replace_after
    Duration newcomer;              ///< for the new host of a move, unless `voter` is shorter
    Duration gap_max;               ///< between two looks; the rest of a longer one does not count
  };

  explicit VoterWatch(Delays delays) : delays_(delays) {}

  /// Call it first in each round.
  void begin_round(const ClusterMap& map, TimePoint now);
  /// Adds a JudgeVoter for each voter that `entry` describes otherwise.
  void look(const ClusterMap& map, const GroupEntry& entry, const Status& leader, std::vector<Command>& verdicts);
  /// This host no longer leads the group.
  void forget(GroupId group) { groups_.erase(group); }
  /// Returns true if a verdict may follow, so that the next look should come soon.
  [[nodiscard]] bool has_suspects() const;

 private:
  struct Debt {
    Duration amount = {};
    TimePoint at;
    bool is_judged = false;
  };

  const Delays delays_;
  TimePoint now_;
  bool is_suspended_ = false;
  std::map<GroupId, std::map<NodeId, Debt>> groups_;  // without voters that have no debt
};

}  // namespace libraft::placement
