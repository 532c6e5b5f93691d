// What a host does when it meets another placement (docs/decisions/0064). core/strangers.hpp has the same rule for
// a node. Both hosts apply it to the same facts, so at most one of them follows the other.
#pragma once

#include "routing/host_rpc.hpp"

#include <libraft/export.hpp>
#include <libraft/status.hpp>

#include <cstdint>
#include <string>

namespace libraft::placement {

/// A node that is no member yet never forgets its leader, so that one does not count.
[[nodiscard]] bool knows_leader(const Status& status);
/// Returns true if a full disk holds the start of the node up. Its status then says nothing about its data.
[[nodiscard]] inline bool waits_for_space(const Status& status) {
  return status.state == NodeState::starting && status.impairment == Impairment::no_space;
}

/// Returns true if both placements exist, and neither is the other or its parent. A recovery of the placement leaves
/// most groups as they are, so hosts work together across it.
[[nodiscard]] LIBRAFT_EXPORT bool are_strangers(Incarnation one, Incarnation other);

struct Side {
  Incarnation founder;
  host_rpc::Standing standing;  ///< as told to the other side
};

/// Returns true if a recovery, or a series of them, has made `child` from `ancestor`.
[[nodiscard]] bool descends(const Side& child, const Side& ancestor);

/// A message from a host with another placement.
struct Meeting {
  NodeId host;
  Side own;
  Side other;
  // See core::Encounter.
  bool is_bootstrapped = false;
  bool is_request = false;
};

enum class Reaction : std::uint8_t {
  none,    ///< the other side follows, or neither lists the other
  follow,  ///< on proof: the other placement was recovered from this one, or this host has no history yet
  refuse,  ///< a stranger
  stop,    ///< a stranger that shows this cluster to be bootstrapped by mistake
};

[[nodiscard]] LIBRAFT_EXPORT Reaction reaction_to(const Meeting& meeting);
/// Returns sentences for the operator. `reaction` is `refuse` or `stop`.
[[nodiscard]] std::string advice_on_stranger(NodeId host, Reaction reaction);

}  // namespace libraft::placement
