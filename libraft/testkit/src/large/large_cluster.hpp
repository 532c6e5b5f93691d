// LargeCluster: hundreds of the hosts that ship, with their default timers, in virtual time.
//
// The runs in placed/ check each step of six hosts. This one checks nothing itself, so that it can be large. It counts
// the messages of each host.
#pragma once

#include "host/cluster/host_cluster.hpp"
#include "simulation/simulated_endpoints.hpp"

#include <libraft/export.hpp>
#include <libraft/group_host.hpp>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

namespace libraft::testkit {

class LargeHost;

class LIBRAFT_EXPORT LargeCluster {
 public:
  struct Sent {
    std::uint64_t of_placement = 0;  ///< the messages of its group, and the greetings of the hosts
    std::uint64_t of_groups = 0;
  };

  /// No host runs yet. Each lists all others, and `adjust` completes its setup.
  LargeCluster(std::size_t hosts, std::uint64_t seed, const std::function<void(HostSetup&)>& adjust);
  ~LargeCluster();
  LargeCluster(const LargeCluster&) = delete;
  LargeCluster& operator=(const LargeCluster&) = delete;

  void start(NodeId host);
  /// Ends the process, and keeps its disk.
  void kill(NodeId host);
  /// Begins GroupHost::create on a host that runs.
  void create(NodeId host, std::vector<GroupId> groups);
  /// Returns null unless start_host would have returned.
  [[nodiscard]] hosting::HostCluster* cluster(NodeId host) const;
  [[nodiscard]] Sent sent(NodeId host) const;

  [[nodiscard]] TimePoint now() const { return heap_.now(); }
  /// Returns false if `condition` does not hold within `limit`. It is checked ten times a second.
  bool run_until(const std::function<bool()>& condition, Duration limit);
  void run_for(Duration time);

 private:
  EventHeap heap_;
  Watchers nobody_;
  SimulatedNetwork network_;
  std::optional<SimulatedEndpoints> endpoints_;
  std::vector<std::unique_ptr<LargeHost>> hosts_;
};

}  // namespace libraft::testkit
