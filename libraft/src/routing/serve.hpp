// Makes the calls of routers on a replica of this host.
#pragma once

#include "routing/host_rpc.hpp"
#include "routing/outbox.hpp"
#include "routing/postbox.hpp"
#include "routing/replicas.hpp"

#include <memory>
#include <optional>

namespace libraft::routing {

struct IncomingCall {
  Caller caller;
  host_rpc::Call call;
};
struct Served {
  Caller caller;
  host_rpc::Answer answer;
};

/// Says which of its calls a replica will answer as soon as any other one could.
struct Prospect {
  bool has_all = false;
  bool has_stale_reads = false;
  bool has_leader = false;  ///< it passes all calls on, but may lag
};
[[nodiscard]] Prospect prospect_of(const node::Node& node);

/// `leader` is the one that `node` knows, or zero. Returns the answer if it is known at once. Otherwise, the node takes
/// the data of the call, and `answers` gets the answer later.
[[nodiscard]] std::optional<host_rpc::Answer> serve(node::Node& node, NodeId self, NodeId leader,
                                                    IncomingCall& incoming,
                                                    const std::shared_ptr<Postbox<Served>>& answers);

}  // namespace libraft::routing
