// Settings: the options of raft_bench.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace libraft::bench {

inline constexpr std::size_t kNodes = 3;

struct Settings {
  bool in_process = false;
  std::string storage = "wal";    ///< or memory, or json
  std::string transport = "tcp";  ///< or http, or local
  std::uint64_t window = 64;      ///< operations in flight, unless there is a rate
  std::optional<double> rate;     ///< operations a second
  std::uint64_t command_bytes = 256;
  std::uint64_t reads_percent = 0;
  std::uint64_t seconds = 5;
  std::string folder;            ///< where the nodes keep their data
  std::string call = "propose";  ///< or submit
  std::string node = "leader";   ///< or follower: where the operations begin
  double round_trip_ms = 0;      ///< added between the nodes
};

}  // namespace libraft::bench
