// What is wrong with hosts and their groups, in as few lines as possible.
#pragma once

#include "hosts.hpp"

#include <cstdint>
#include <string>
#include <vector>

namespace raftctl {

/// Returns an empty text if all is well. It names at most `limit` groups of each host. The problems that a dead host
/// causes are a part of its own line. Under load, it takes a second to tell whether a host lags.
[[nodiscard]] std::string problems_of_hosts(const Cluster& cluster, const std::vector<HostView>& hosts,
                                            std::uint64_t limit);

}  // namespace raftctl
