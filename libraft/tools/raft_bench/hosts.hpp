// Hosts: processes on this machine that each run a GroupHost, and follow the orders of this process.
#pragma once

#include "board.hpp"
#include "load.hpp"
#include "members.hpp"
#include "settings.hpp"

#include <sys/types.h>

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace libraft::bench {

enum class Order : char {
  report,  ///< only answer
  load,    ///< measure the share of the host in the operations
};

/// The answer of a host to an order.
struct HostReport {
  std::uint64_t asleep = 0;  ///< after Order::report
  // After Order::load, for the measured time:
  Latencies latencies;
  double cpu_us = 0;
  double syncs = 0;
  double allocations = 0;
  std::uint64_t snapshots = 0;
  std::uint64_t messages = 0;
};

/// What a process uses.
struct Resources {
  double rss_mib = 0;
  double peak_rss_mib = 0;
  std::uint64_t threads = 0;
  std::uint64_t descriptors = 0;
};

/// Use it in a process without other threads, because it forks. Its functions throw if a host has failed.
class Hosts {
 public:
  /// The number of groups by the id of their leader, as one host sees them. Index zero is unused.
  using Leaders = std::array<std::atomic<std::uint64_t>, kNodesMax + 1>;

  explicit Hosts(const Settings& settings);
  ~Hosts();
  Hosts(const Hosts&) = delete;
  Hosts& operator=(const Hosts&) = delete;

  /// Starts a process for each node. It opens the groups that it has, and creates the others.
  void start_all();
  /// Ends the last of the running processes with SIGKILL.
  void kill_last();
  void kill_all();

  /// Returns true if each running host knows a running leader for each group. It costs the hosts nothing.
  [[nodiscard]] bool have_leaders() const;
  /// Gives `order` to all running hosts at the same time, and waits for their answers.
  [[nodiscard]] std::vector<HostReport> ask(Order order) const;
  /// Returns the highest values among the running hosts.
  [[nodiscard]] Resources resources() const;
  /// Returns the processor time of each running host so far.
  [[nodiscard]] std::vector<double> cpu_seconds() const;

 private:
  struct Process {
    pid_t id = 0;
    int socket = -1;  ///< carries the orders and the answers
  };

  void serve(std::size_t number, int socket) const;

  const Settings& settings_;
  Board board_{};
  const Members members_;
  Leaders* const leaders_;          // in shared memory, one for each node
  std::vector<Process> processes_;  // by node
};

}  // namespace libraft::bench
