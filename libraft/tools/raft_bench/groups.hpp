// Measures hosts of many groups, busy and idle.
#pragma once

#include "operations.hpp"
#include "settings.hpp"

#include <cstdint>

namespace libraft::bench {

/// Each number is that of the worst process.
struct IdleGroups {
  double start_seconds = 0;     ///< from the start with empty folders until all groups have a leader
  double failover_seconds = 0;  ///< from the SIGKILL of a process until they have one again
  double restart_seconds = 0;   ///< from the start of all processes with their data until they have one again
  std::uint64_t asleep = 0;     ///< groups, when the idle time began
  double cpu_percent = 0;       ///< of one core, in the idle time
  double rss_mib = 0;           ///< at the end of the idle time
  // The peaks of the whole run. Threads and descriptors are sampled every few milliseconds while groups elect.
  double peak_rss_mib = 0;
  std::uint64_t threads = 0;
  std::uint64_t descriptors = 0;
};

// Both start hosts in `settings.folder`, measure, and end them. They throw if a host or an operation fails.

/// The latencies and the memory are those of the worst process.
[[nodiscard]] Measurement measure_busy_groups(const Settings& settings);
[[nodiscard]] IdleGroups measure_idle_groups(const Settings& settings);

}  // namespace libraft::bench
