// Settings: the options of raft_bench.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace libraft::bench {

inline constexpr std::size_t kNodesMax = 9;
inline constexpr std::uint64_t kMebibyte = 1u << 20;

struct Settings {
  std::uint64_t nodes = 3;
  bool in_process = false;
  bool tls = false;
  std::string storage = "wal";    ///< or memory, or json
  std::string transport = "tcp";  ///< or http, or local
  std::uint64_t window = 64;      ///< operations in flight, unless there is a rate
  std::optional<double> rate;     ///< operations a second
  std::uint64_t command_bytes = 256;
  std::uint64_t reads_percent = 0;
  std::uint64_t seconds = 5;
  std::string folder;                             ///< where the nodes keep their data
  std::string call = "propose";                   ///< or submit, ordered, or route
  std::string form = "callback";                  ///< or coroutine, future, or blocking
  std::string node = "leader";                    ///< or follower: where the operations begin
  double round_trip_ms = 0;                       ///< added between the nodes
  std::optional<double> link_mbit;                ///< the speed from each node to each other one
  std::uint64_t state_mib = 0;                    ///< the size of a snapshot
  std::optional<std::uint64_t> snapshot_entries;  ///< the only trigger of snapshots; zero for none
  std::optional<double> snapshot_seconds;         ///< the pause between two requests for a snapshot
  bool transfer = false;                          ///< measures a snapshot transfer instead of operations
  std::uint64_t groups = 0;                       ///< runs hosts with this many groups; zero for plain nodes
  bool idle = false;                              ///< measures idle groups instead of operations
  bool baseline = false;                          ///< also measures plain nodes, to compare the groups with
  std::uint64_t workers = 0;                      ///< of each host; zero for the default
  std::uint64_t logs = 1;                         ///< the folders of each host
  bool counts_allocations = false;
  bool has_stuck_group = false;  ///< the state machines of the first group never return
  double max_age_ms = 0;         ///< of the reads; zero for linearizable ones
  bool reads_feed = false;       ///< a thread follows the feed of the node that takes the operations
  std::uint64_t readers = 0;     ///< asynchronous readers that wait for the feed of that node

  [[nodiscard]] bool has_default_snapshots() const { return !snapshot_entries && !snapshot_seconds; }
};

}  // namespace libraft::bench
