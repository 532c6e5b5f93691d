// Limits: how fast the disk and the network of this machine are. A cluster cannot be faster.
#pragma once

#include "settings.hpp"

namespace libraft::bench {

struct Latency {
  double fdatasync_us = 0;     ///< the median, while one process for each node writes and syncs single commands
  double fdatasync_per_s = 0;  ///< of these processes together
  double round_trip_us = 0;    ///< the median through the loopback interface
};

/// Measures the syncs for `seconds`, and the round trips for half as long.
[[nodiscard]] Latency measure_latency(const Settings& settings, double seconds);

/// Returns the bytes a second that each writer makes durable, with one writer for each node. A writer syncs all
/// commands in flight as one batch, into a file that was full before, and does nothing else.
[[nodiscard]] double measure_disk(const Settings& settings, double seconds);

/// Returns the commands a second that a replicator without Raft commits. It gives each command a checksum, sends all
/// commands in flight as one batch to the followers, writes it too, and waits until a majority has it. The next batch
/// begins at once. Each write has its own pages, in a file that was full before.
[[nodiscard]] double measure_replicator(const Settings& settings, double seconds);

}  // namespace libraft::bench
