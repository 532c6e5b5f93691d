// What a node does when it meets another cluster with its own ClusterId (docs/decisions/0064).
//
// It leaves its cluster only on proof: the other one was recovered from it, or it has no history yet. All others are
// strangers, which it refuses. Only two signs show that its own cluster was bootstrapped by mistake, and stop it.
#pragma once

#include <libraft/configuration.hpp>
#include <libraft/message.hpp>

namespace libraft::core {

/// Returns true if the sender is known to belong to another cluster than that of `founder`.
[[nodiscard]] inline bool is_of_other_cluster(const Routing& route, Incarnation founder) {
  return founder != Incarnation{} && route.founder != Incarnation{} && route.founder != founder;
}

/// Returns true for a first voter that has never joined. Each later voter is recorded before it votes.
[[nodiscard]] inline bool has_never_joined(const Configuration& members, NodeId id) {
  for (const Peer& voter : members.voters) {
    if (voter.id == id) return voter.incarnation == Incarnation{};
  }
  return false;
}

/// What a node or a host learns from a message of a cluster that is neither its ancestor nor its descendant.
struct Encounter {
  bool is_bootstrapped = false;  ///< the own cluster; no recovery or restore has made it
  /// The sender has used its own address for this node. Otherwise it answers at the address that this node has for it.
  bool is_request = false;
  bool is_awaited = false;          ///< see has_never_joined()
  bool has_leader = false;          ///< the cluster of the sender
  bool knows_earlier_disk = false;  ///< that cluster has recorded another incarnation of this node
};

/// Two unrelated clusters may use the same ids. So each sign counts only from the side whose address was used.
[[nodiscard]] inline bool shows_mistaken_bootstrap(const Encounter& met) {
  return met.is_bootstrapped && (met.is_request ? met.has_leader && met.knows_earlier_disk : met.is_awaited);
}

}  // namespace libraft::core
