// The moves of replicas between hosts, and how far they have come. See Placement.
#pragma once

#include <libraft/types.hpp>

#include <cstdint>

namespace libraft {

/// @addtogroup run_a_node
/// @{

/// Names the replica that Placement::move_replica moves.
struct ReplicaMove {
  GroupId group;  ///< the group
  NodeId from;    ///< a host that has a replica of it
  NodeId to;      ///< a host that has none

  friend bool operator==(const ReplicaMove&, const ReplicaMove&) = default;
};

/// Long work of the cluster in a PlacementStatus, in groups. Each host counts from the moment that it has learnt of it.
struct PlacementWork {
  /// What the cluster does.
  enum class Kind {
    move,       ///< all moves, while there is neither a drain nor a rebalance
    drain,      ///< Placement::remove_host moves the replicas off a host
    rebalance,  ///< Placement::rebalance
  };

  Kind kind = Kind::move;   ///< what the cluster does
  NodeId host;              ///< of a drain; otherwise zero
  std::uint64_t done = 0;   ///< never falls
  std::uint64_t total = 0;  ///< may grow; for a rebalance, it is an estimate

  friend bool operator==(const PlacementWork&, const PlacementWork&) = default;
};

/// @}

}  // namespace libraft
