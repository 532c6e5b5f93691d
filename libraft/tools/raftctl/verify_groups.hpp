// raftctl verify on hosts: compares the replicas of each group, and sums the results up.
#pragma once

#include "commands.hpp"
#include "hosts.hpp"

#include <vector>

namespace raftctl {

/// Each group has the whole timeout. Throws Failure if the groups cannot be listed.
[[nodiscard]] Report verify_groups(const Cluster& cluster, const std::vector<HostView>& endpoints);

}  // namespace raftctl
