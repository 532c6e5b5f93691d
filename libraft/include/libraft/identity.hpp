// Identity: to which cluster and node a storage or a transport belongs.
#pragma once

#include <libraft/types.hpp>

namespace libraft {

/// @addtogroup common_types
/// @{

/// Identifies one incarnation of a node. The node creates it when it formats its storage.
struct Identity {
  ClusterId cluster = {};        ///< the cluster; nodes refuse messages of other clusters
  GroupId group = {};            ///< the Raft group within the cluster
  NodeId node = {};              ///< the node
  Incarnation incarnation = {};  ///< a random number, so that a node with a new disk has a new identity

  friend bool operator==(const Identity&, const Identity&) = default;
};

/// @}

}  // namespace libraft
