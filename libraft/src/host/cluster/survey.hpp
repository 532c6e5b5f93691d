// What each host does for a recovery that any host has begun: it shows its replicas, and becomes a survivor.
#pragma once

#include "host/cluster/host_cluster.hpp"

namespace libraft::hosting {

/// Lets each replica that knows a leader try a read, which wakes its group.
[[nodiscard]] Task<Answer> survey(HostCluster& cluster, host_rpc::SurveyWanted wanted);
/// The request may be late or repeated. So it replaces only the history that it names, and only without a leader.
[[nodiscard]] Task<Answer> recover_here(HostCluster& cluster, host_rpc::RecoveryWanted wanted);

}  // namespace libraft::hosting
