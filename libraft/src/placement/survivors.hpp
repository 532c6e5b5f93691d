// Chooses the survivors of a recovery from what the hosts have shown. See unsafe recovery in TiKV's PD.
#pragma once

#include "placement/map/cluster_map.hpp"
#include "routing/host_rpc.hpp"

#include <libraft/export.hpp>

#include <map>
#include <set>
#include <string>
#include <vector>

namespace libraft::placement {

struct Findings {
  std::map<NodeId, std::vector<host_rpc::Surveyed>> replicas;  ///< of each host that has answered
  const ClusterMap* map = nullptr;   ///< read before the hosts were asked; null if it has no quorum
  std::vector<GroupId> groups = {};  ///< ascending; empty means all
  NodeId only_survivor = {};         ///< if not zero, the operator has chosen this host
};

/// A group that has shown no quorum.
struct Choice {
  enum class Kind {
    survivor,
    under_way,  ///< the map has decided its recovery on `survivor` already
    leader,     ///< a replica knows a leader, which may still show a quorum
    starting,   ///< a log will be known soon
    refused,    ///< an operator must act first
    no_data,
  };

  GroupId group;
  Kind kind = Kind::no_data;
  NodeId survivor = {};
  std::string reason = {};
  Incarnation parent = {};    ///< the history of the survivor
  Incarnation replaces = {};  ///< the history that the map has
  /// The longest one of its running replicas, or zero. Until three have passed, they may still elect a leader.
  Duration election_timeout{};
  /// For the placement group: the histories of groups that it has deleted, which its survivor may not know.
  std::map<GroupId, Incarnation> deleted = {};
};

/// Returns the groups without a quorum in ascending order, the placement group included. Adds the others to `healthy`,
/// and leaves out those that are in it.
[[nodiscard]] LIBRAFT_EXPORT std::vector<Choice> choose_survivors(const Findings& findings, std::set<GroupId>& healthy);

}  // namespace libraft::placement
