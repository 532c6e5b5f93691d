// Asks a host which cluster it belongs to, before the placement lists it.
#pragma once

#include "host/cluster/host_cluster.hpp"

namespace libraft::hosting {

/// Fails if `host` shows a placement or a group with a history that is unrelated to that of this cluster. It succeeds
/// without an answer. The cluster then refuses a stranger when it meets it.
[[nodiscard]] Task<Expected<>> refuse_stranger(HostCluster& cluster, Peer host, TimePoint deadline);
/// Fails if `host`, which is silent at its address, is a member that answers at another one.
[[nodiscard]] Task<Expected<>> refuse_if_elsewhere(HostCluster& cluster, Peer host, TimePoint deadline);

}  // namespace libraft::hosting
