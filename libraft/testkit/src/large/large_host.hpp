// LargeHost: one machine of a LargeCluster, and the process that runs on it.
#pragma once

#include "large/large_cluster.hpp"

#include <libraft/testkit/fault_file_system.hpp>

#include <cstdint>
#include <deque>
#include <memory>
#include <vector>

namespace libraft::testkit {

class LargeHost final : private SimulatedRuntime::Host {
 public:
  LargeHost(EventHeap& heap, std::uint64_t seed, HostSetup setup);
  ~LargeHost();
  LargeHost(const LargeHost&) = delete;
  LargeHost& operator=(const LargeHost&) = delete;

  /// If the start fails, cluster() stays null.
  void start(SimulatedEndpoints& endpoints);
  void kill();
  /// Only while it runs. It ignores the outcome.
  void spawn(task::Task<Expected<>> task);
  [[nodiscard]] hosting::HostCluster* cluster() const;

  SimulatedRuntime machine;  ///< has the clock, and no jobs
  LargeCluster::Sent sent;

 private:
  class Process;
  class OwnedNode;
  struct Life;

  /// Events refer to a runtime, so it is used again instead of destroyed.
  [[nodiscard]] SimulatedRuntime& take_runtime();
  void on_protocol_ran(NodeId host) override { on_lane_ran(host); }
  void on_lane_ran(NodeId host) override;

  const HostSetup setup_;
  RandomStream random_;
  FaultFileSystem files_;
  std::deque<SimulatedRuntime> runtimes_;
  std::vector<SimulatedRuntime*> free_;
  std::unique_ptr<Life> life_;
};

}  // namespace libraft::testkit
