// Changes of members in a CoreCluster.
#pragma once

#include "support/core_cluster.hpp"

#include <chrono>
#include <set>
#include <string>
#include <vector>

namespace libraft::test {

/// The members with these ids, as they are before their disks are recorded.
inline std::vector<Peer> peers(const std::vector<std::uint64_t>& ids) {
  std::vector<Peer> all;
  for (const std::uint64_t id : ids) all.push_back({{id}, "node-" + std::to_string(id)});
  return all;
}

inline Membership members(const std::vector<std::uint64_t>& voters, const std::vector<std::uint64_t>& learners = {}) {
  return {peers(voters), peers(learners)};
}

/// From now on, only these nodes hear each other.
inline void connect(CoreCluster& cluster, const std::set<std::uint64_t>& ids) {
  cluster.passes = [ids](const Message& message) {
    return ids.contains(message.route.from.value) && ids.contains(message.route.to.value);
  };
}

inline void connect_all(CoreCluster& cluster) {
  cluster.passes = [](const Message&) { return true; };
}

/// The leader, if there is one, is silent for so long that others vote for this node, which is the first to notice.
/// Returns true if it leads then.
inline bool campaign(CoreCluster& cluster, CoreNode& node) {
  cluster.step(node, StepDownRequested{});
  cluster.pass_time(std::chrono::seconds(2));
  cluster.time_out(node);
  cluster.settle();
  return node.core->status().role == Role::leader;
}

/// Asks the node to change the members. Returns the outcome, which must come at once.
inline std::error_code change(CoreCluster& cluster, CoreNode& node, const Membership& goal) {
  node.changes.clear();
  cluster.step(node, ChangeRequested{{1}, goal, std::nullopt, false});
  require(node.changes.size() == 1 && node.changes.front().id == RequestId{1}, "a change has one outcome");
  return node.changes.front().error;
}

/// Returns the configuration without the versions and the histories that its leader maintains.
inline Configuration members_in(const Configuration& all) {
  return {all.voters, all.outgoing_voters, all.learners, all.goal, all.founder};
}

/// The members_in() the configurations in the log on the disk of the node.
inline std::vector<Configuration> configurations_of(const CoreNode& node) {
  std::vector<Configuration> all;
  for (const ConfigurationAt& each : node.disk.configurations(node.genesis)) all.push_back(members_in(each.value));
  return all;
}

}  // namespace libraft::test
