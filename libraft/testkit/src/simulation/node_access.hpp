// Calls and faults of simulated nodes that the public Simulation does not have.
#pragma once

#include "node/node.hpp"

#include <libraft/testkit/simulation.hpp>

namespace libraft::testkit {

/// The node must be up. A crash destroys it, and its requests never complete then.
[[nodiscard]] node::Node& node_of(Simulation& simulation, NodeId id);
/// Stops the monotonic clock of a paused machine until the pause ends, as a suspension does.
void suspend_clock(Simulation& simulation, NodeId id);
/// See SimulatedRuntime::set_wall_offset().
void set_wall_offset(Simulation& simulation, NodeId id, Duration offset);
[[nodiscard]] WallTime wall_time_of(Simulation& simulation, NodeId id);

}  // namespace libraft::testkit
