// Survey: asks all nodes who they are, so that no command acts on another node or cluster than the expected one.
#pragma once

#include "cluster.hpp"

#include <optional>
#include <string>
#include <vector>

namespace raftctl {

/// A member, and the answer at its URL.
struct Sighting {
  Member member;
  std::optional<Node> node;  ///< empty if the member does not answer there
  std::string mismatch;      ///< says which other node answers there; empty if none does
  std::string problem = {};  ///< why nobody answers there; see Cluster::look_at()
  /// The problems that the node of a mismatch has itself, such as its failure after a split brain.
  json::Array own_problems = {};
};

struct Survey {
  Node contact;                   ///< the leader or, if none answers, another node
  std::vector<Sighting> members;  ///< as the contact lists them
};

/// The endpoints are hosts of many groups, and the command names none.
struct NeedsGroup : Failure {
  using Failure::Failure;
};

/// Asks the endpoints, and then all members. If no endpoint has the named group, it looks for it on the other hosts.
/// Throws NeedsGroup, or Failure if no endpoint answers, or if they belong to different clusters.
[[nodiscard]] Survey survey(const Cluster& cluster);
/// Returns a line for each URL that leads to another node or cluster, and advice. Empty if there is none.
[[nodiscard]] std::string mismatches_in(const Survey& found);
/// Throws Failure if the URL of a member leads to another node or cluster. If that member is one of `repaired`, it only
/// warns, because the command removes the member or corrects its URL.
void require_expected_nodes(const Survey& found, const std::vector<std::string>& repaired = {});
/// Does survey() and require_expected_nodes().
[[nodiscard]] Survey checked_survey(const Cluster& cluster, const std::vector<std::string>& repaired = {});
/// A node or a host.
struct Process {
  std::string id;
  std::string url;
  json::Value status;  ///< its page /raft/status or /raft/groups; null if it does not answer
};
/// Returns the one with this name, or all. They are hosts if the endpoints are, and no group is named.
[[nodiscard]] std::vector<Process> processes_of(const Cluster& cluster, const std::string& name = {});
/// Says why `node` is not `member` of the cluster of `contact`. Empty if it is.
[[nodiscard]] std::string mismatch_of(const Node& node, const Member& member, const Node& contact);

}  // namespace raftctl
