// The bare loop: an upper bound for hosts of many groups.
#pragma once

#include "operations.hpp"
#include "settings.hpp"

namespace libraft::bench {

/// Runs the real Core and codec of all groups in one thread for each node, with TCP, checksums, and one write and one
/// sync for each turn. It has no state machine, snapshots, index of the log, timeouts of requests or status. Fills in
/// the throughput and the processor time.
[[nodiscard]] Measurement measure_bare_loop(const Settings& settings);

}  // namespace libraft::bench
