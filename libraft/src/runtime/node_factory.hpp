// NodeFactory: creates a RaftNode with the arguments that only the library itself passes.
#pragma once

#include "node/budget/shared_budget.hpp"
#include "runtime/node_runtime.hpp"

#include <libraft/raft_node.hpp>

#include <functional>
#include <memory>
#include <string>

namespace libraft::detail {

struct NodeFactory {
  /// May throw std::system_error.
  using MakeRuntime = std::function<std::unique_ptr<runtime::NodeRuntime>()>;

  /// Like RaftNode::create(). `budget` is that of the host, or null outside a host.
  [[nodiscard]] static Result<std::unique_ptr<RaftNode>> create(NodeOptions options, Components components,
                                                                const MakeRuntime& make_runtime,
                                                                std::shared_ptr<node::SharedBudget> budget,
                                                                std::string* reason);
};

}  // namespace libraft::detail
