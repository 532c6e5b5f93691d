// Asks all hosts for their replicas, until it is clear which groups lack a quorum. A recovery and a restore begin so.
#pragma once

#include "host/cluster/host_cluster.hpp"
#include "placement/survivors.hpp"

#include <libraft/placement.hpp>

#include <set>
#include <vector>

namespace libraft::hosting {

struct Inquiry {
  RecoveryOptions options;    ///< its groups are ascending
  NodeId only_survivor = {};  ///< see placement::Findings
  /// An earlier assessment has found these groups without a quorum, so this one does not wait for their elections.
  std::set<GroupId> known = {};
};

struct Assessment {
  Expected<> outcome;
  std::vector<NodeId> answering = {};
  std::vector<NodeId> lost = {};
  std::vector<NodeId> silent = {};              ///< they run, but have not answered
  std::vector<placement::Choice> choices = {};  ///< ascending, so the placement group comes first
  bool has_placement = false;
};

/// Fails if a group lacks a quorum while a host is silent, because that host may have the quorum or the newest log.
[[nodiscard]] Task<Assessment> assess(HostCluster& cluster, Inquiry inquiry);

}  // namespace libraft::hosting
