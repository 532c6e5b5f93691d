// NodeFactory: creates a RaftNode with the arguments that only the library itself passes.
#pragma once

#include "base/expected.hpp"
#include "node/budget/shared_budget.hpp"
#include "runtime/node_runtime.hpp"

#include <libraft/raft_node.hpp>

#include <functional>
#include <memory>

namespace libraft::detail {

struct NodeFactory {
  /// May throw std::system_error.
  using MakeRuntime = std::function<std::unique_ptr<runtime::NodeRuntime>()>;

  /// What a node shares with the others of its host. Both are null outside a host.
  struct Shared {
    std::shared_ptr<node::SharedBudget> budget = {};
    std::shared_ptr<node::SharedSpace> space = {};
  };

  /// Like RaftNode::create().
  [[nodiscard]] static Expected<std::unique_ptr<RaftNode>> create(NodeOptions options, Components components,
                                                                  const MakeRuntime& make_runtime, Shared shared);
  /// Returns the inside, whose completions run within its round and must only pass their results on.
  [[nodiscard]] static node::Node& node_of(RaftNode& node);
};

}  // namespace libraft::detail
