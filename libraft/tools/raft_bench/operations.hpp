// Measures the throughput and the latency of commands and reads, and what they cost.
#pragma once

#include "settings.hpp"

#include <cstdint>

namespace libraft::bench {

struct Measurement {
  double ops_per_s = 0;
  double bytes_per_s = 0;  ///< of committed commands
  double p50_us = 0;
  double p99_us = 0;
  double p999_us = 0;
  double cpu_us_per_op = 0;       ///< processor time of all nodes and of the load
  double fdatasync_per_op = 0;    ///< of all nodes
  double allocations_per_op = 0;  ///< of all hosts, with Settings::counts_allocations
  double rss_mib = 0;             ///< memory of the largest follower, or of the only process
  std::uint64_t snapshots = 0;    ///< that all nodes together have completed in the measured time
  double messages_per_op = 0;     ///< between the replicas of the groups; only for hosts
};

/// Starts a cluster in `settings.folder`, measures, and stops it. Throws if a node or an operation fails.
[[nodiscard]] Measurement measure_operations(const Settings& settings);

}  // namespace libraft::bench
