// Board: the memory that the processes of a cluster share.
#pragma once

#include "settings.hpp"

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>

namespace libraft::bench {

/// The counters of one node, since it began. They are a few milliseconds old.
struct Meter {
  std::atomic<std::uint64_t> cpu_us;   ///< of its process; only the first node of a process reports it
  std::atomic<std::uint64_t> rss_kib;  ///< likewise
  std::atomic<std::uint64_t> syncs;
  std::atomic<std::uint64_t> applied;  ///< a log index
  std::atomic<std::uint64_t> snapshots_taken;
  std::atomic<std::uint64_t> snapshot_requests_done;
};

struct Board {
  std::array<Meter, kNodesMax + 1> meters;       ///< by node; one more for the node that joins late
  std::atomic<std::uint64_t> snapshot_requests;  ///< each node takes a snapshot when this rises
  /// When `snapshot_requests` rises next, because of Settings::snapshot_seconds.
  std::atomic<std::chrono::steady_clock::time_point> next_snapshot_request{
      std::chrono::steady_clock::time_point::max()};
  std::atomic<double> link_bytes_per_second;  ///< zero, for no limit, until the warm-up is over
  std::atomic<bool> has_begun;
  std::atomic<bool> is_over;  ///< the nodes end
};

}  // namespace libraft::bench
