// Cluster: simulated hosts with their network and their clients.
#pragma once

#include "placement/simulated_host.hpp"
#include "simulation/simulated_network.hpp"

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <vector>

namespace placement_test {

/// The operator creates the groups from 1 to this one.
inline constexpr std::uint64_t kGroups = 6;

class Cluster {
 public:
  static constexpr std::uint64_t kHosts = 6;

  /// No host runs yet. The first `founders` ones list each other, and each later one lists them and itself.
  Cluster(std::uint64_t seed, std::uint64_t founders, bool traces);
  Cluster(const Cluster&) = delete;
  Cluster& operator=(const Cluster&) = delete;
  ~Cluster();

  /// Returns true when `condition` holds, and false after `limit` or a violation.
  bool run_until(const std::function<bool()>& condition, Duration limit);
  void run_for(Duration time) {
    run_until([] { return false; }, time);
  }
  /// Sends a request through a host that has a router. `done` gets the length of the state, unless it fails.
  void ask(SimulatedHost& through, GroupId group, bool is_query,
           std::function<void(std::optional<std::uint64_t>)> done);
  /// Gives a host that is down another address.
  void relocate(SimulatedHost& host);

  [[nodiscard]] SimulatedHost& host(NodeId id) { return hosts[id.value - 1]; }

  Stage stage;
  kit::Watchers watchers;
  kit::SimulatedNetwork network;
  std::optional<kit::SimulatedEndpoints> endpoints;
  std::deque<SimulatedHost> hosts;
};

}  // namespace placement_test
