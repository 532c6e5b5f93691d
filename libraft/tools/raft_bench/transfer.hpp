// Measures the transfer of a snapshot to a node that joins late.
#pragma once

#include "settings.hpp"

namespace libraft::bench {

/// Starts a cluster, compacts its log and adds a learner. Returns the seconds from the first chunk until the leader
/// knows that the snapshot is durable on the learner. Throws if a node fails or the leader changes.
[[nodiscard]] double measure_transfer(const Settings& settings);

}  // namespace libraft::bench
