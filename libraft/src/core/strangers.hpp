// What a node does when it meets another cluster with its own ClusterId (docs/decisions/0064).
//
// It leaves its cluster only on proof: the other one was recovered from it, or it has no history yet. All others are
// strangers, which it refuses. Only one sign shows that its own cluster was bootstrapped by mistake, and stops it.
#pragma once

#include <libraft/message.hpp>

namespace libraft::core {

/// Returns true if the sender is known to belong to another cluster than that of `founder`.
[[nodiscard]] inline bool is_of_other_cluster(const Routing& route, Incarnation founder) {
  return founder != Incarnation{} && route.founder != Incarnation{} && route.founder != founder;
}

/// What a node or a host learns from a message of a cluster that is neither its ancestor nor its descendant.
struct Encounter {
  bool is_bootstrapped = false;  ///< the own cluster; no recovery or restore has made it
  /// The sender has used its own address for this node. Otherwise it answers at the address that this node has for it.
  bool is_request = false;
  bool has_leader = false;          ///< the cluster of the sender
  bool knows_earlier_disk = false;  ///< that cluster has recorded another incarnation of this node
};

/// Two unrelated clusters may use the same ids. So the sign counts only from the side whose address was used.
[[nodiscard]] inline bool shows_mistaken_bootstrap(const Encounter& met) {
  return met.is_bootstrapped && met.is_request && met.has_leader && met.knows_earlier_disk;
}

}  // namespace libraft::core
