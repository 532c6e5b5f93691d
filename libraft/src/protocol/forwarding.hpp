// Forwarding: the RPCs that bring submitted commands to the leader (§6.2). node/client/submissions.hpp decides when.
#pragma once

#include "protocol/context.hpp"
#include "protocol/input.hpp"

namespace libraft::protocol::forwarding {

void take(const Context& context, ForwardBatch&& batch);
void take(const Context& context, const BatchAppended& appended);
void on_rpc(const Context& context, const rpc::Rpc& rpc);

}  // namespace libraft::protocol::forwarding
