// Obstacles: says why an operation does not go on.
#pragma once

#include "placement/map/cluster_map.hpp"
#include "placement/planner/draft.hpp"

#include <set>
#include <string>
#include <vector>

namespace libraft::placement {

/// A description is further sentences that begin with ". ". It is empty without an obstacle.
class Obstacles {
 public:
  /// This host has no connection to the `unreachable` ones.
  Obstacles(const ClusterMap& map, const std::set<NodeId>& unreachable) : map_(map), unreachable_(unreachable) {}

  /// Describes the first of the groups that has an obstacle.
  [[nodiscard]] std::string of_groups(const std::vector<GroupId>& groups) const;
  /// Describes `first`, or else any other host that is in trouble.
  [[nodiscard]] std::string of_hosts(NodeId first = {}) const;
  /// Describes what keeps a rebalance from beginning a move.
  [[nodiscard]] std::string of_rebalance(const std::vector<GroupId>& unsettled) const;
  /// Describes a replica that `host` has yet to delete.
  [[nodiscard]] std::string of_leaver(NodeId host) const;
  [[nodiscard]] bool is_missing(NodeId host) const;

 private:
  /// Continues "Host 4 ...". Empty if the host is well.
  [[nodiscard]] std::string trouble_of(NodeId host) const;
  [[nodiscard]] std::string of_quorum(GroupId id, const GroupEntry& group) const;
  [[nodiscard]] std::string of_replicas(GroupId id, const GroupEntry& group) const;
  [[nodiscard]] std::string of_successor(GroupId id, const GroupEntry& group) const;

  const ClusterMap& map_;
  const std::set<NodeId>& unreachable_;
};

}  // namespace libraft::placement
