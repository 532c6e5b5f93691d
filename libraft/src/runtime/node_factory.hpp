// NodeFactory: creates a RaftNode with the arguments that only the library itself passes.
#pragma once

#include "base/expected.hpp"
#include "node/setup.hpp"
#include "runtime/node_runtime.hpp"

#include <libraft/raft_node.hpp>

#include <functional>
#include <memory>

namespace libraft::detail {

struct NodeFactory {
  /// May throw std::system_error.
  using MakeRuntime = std::function<std::unique_ptr<runtime::NodeRuntime>()>;

  /// Like RaftNode::create(). It fills in the randomness, the limits and the functions of `setup`.
  [[nodiscard]] static Expected<std::unique_ptr<RaftNode>> create(NodeOptions options, Components components,
                                                                  const MakeRuntime& make_runtime, node::Setup setup);
  /// Returns the inside, whose completions run within its round and must only pass their results on.
  [[nodiscard]] static node::Node& node_of(RaftNode& node);
};

}  // namespace libraft::detail
