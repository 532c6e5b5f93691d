// Replicas: the nodes of a host, as routing and placement see them.
#pragma once

#include "node/node.hpp"

#include <libraft/types.hpp>

#include <functional>

namespace libraft::routing {

/// The id of the placement group, and of the messages between hosts. No group of a user has it.
inline constexpr GroupId kPlacementGroup{0};

/// Thread-safe.
struct Replicas {
  /// Calls `use` with the node of `group`, which lives until it returns. `use` must neither block nor call this object.
  /// Returns false if the host has no such node.
  virtual bool visit(GroupId group, const std::function<void(node::Node&)>& use) = 0;

 protected:
  ~Replicas() = default;
};

}  // namespace libraft::routing
