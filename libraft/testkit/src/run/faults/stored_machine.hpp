// Turns a state machine in memory into a durable one, so that a run can strike the disk of its state.
#pragma once

#include "run/settings.hpp"

#include <libraft/testkit/simulate.hpp>

namespace libraft::testkit {

/// Returns the service of a run. If the run has faults of that disk, Service::machine becomes a durable state machine
/// that stores snapshots of itself. The seed decides whether it has a DurableState, and how it is captured.
[[nodiscard]] Service with_stored_state(Service service, const Settings& settings);
/// Does so whatever the faults are.
[[nodiscard]] Service with_stored_state(Service service, std::uint64_t seed);

}  // namespace libraft::testkit
