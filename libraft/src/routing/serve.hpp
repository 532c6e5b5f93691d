// Makes the call of a router on a replica of this host.
#pragma once

#include "routing/host_rpc.hpp"
#include "routing/replicas.hpp"

#include <functional>
#include <optional>

namespace libraft::routing {

/// Returns the answer if it is known at once. Otherwise, `on_answer` gets it later, on the lane of the replica.
[[nodiscard]] std::optional<host_rpc::Answer> serve(Replicas& replicas, NodeId self, const host_rpc::Call& call,
                                                    std::function<void(host_rpc::Answer&&)> on_answer);

}  // namespace libraft::routing
