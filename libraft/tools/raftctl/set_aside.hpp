// Finds the replicas that hosts have set aside.
#pragma once

#include "hosts.hpp"

#include <string>
#include <vector>

namespace raftctl {

/// Replicas that one host has set aside.
struct SetAside {
  HostView host;
  std::vector<json::Value> replicas;  ///< elements of its page /raft/set-aside
};

/// Returns the replicas with these ids, or all for an empty list. Throws Failure if the host or a replica is unknown.
[[nodiscard]] SetAside find_set_aside(const Cluster& cluster, const std::string& host_id,
                                      const std::vector<std::string>& ids);
/// Returns those of all hosts that answer, and adds a line to `silent` for each other one.
[[nodiscard]] std::vector<SetAside> find_all_set_aside(const Cluster& cluster, std::string& silent);
/// Returns a line if the host has replicas of another history that it has not set aside yet.
[[nodiscard]] std::string remark_on_pending(const HostView& host);

}  // namespace raftctl
