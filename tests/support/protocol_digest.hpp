// A hash of a Core's protocol state, for the explorer and for tests.
#pragma once

#include "core/state.hpp"

#include <cstdint>
#include <map>

namespace libraft::core {

/// Other ids for members, from old to new; one to one. A member that is not in it keeps its id.
using Renaming = std::map<NodeId, NodeId>;

/// Hashes everything that the protocol's future depends on. Timers, random state and counters are left out, so that
/// states that differ only in these have the same hash.
///
/// With `names`, returns the hash that the state would have if the members had these ids. The explorer tries all ways
/// to name the members, and so recognises states that differ only in which node plays which part.
[[nodiscard]] std::uint64_t protocol_digest(const State& state, const Renaming& names = {});

[[nodiscard]] inline std::uint64_t protocol_digest(const Core& core, const Renaming& names = {}) {
  return protocol_digest(state_of(core), names);
}

}  // namespace libraft::core
