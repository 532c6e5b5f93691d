// Machine: the clock, the runtimes, the disk and the links of one host. They outlast its processes.
#pragma once

#include "placed/checks/group_watch.hpp"
#include "placed/checks/meetings.hpp"
#include "placed/checks/write_ledger.hpp"
#include "placed/host/addressed_transport.hpp"
#include "placed/host/host_disk.hpp"
#include "placed/stage.hpp"
#include "simulation/simulated_endpoints.hpp"
#include "simulation/simulated_runtime.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <set>

namespace libraft::testkit::placed {

/// What all machines share.
struct Site : Directory {
  explicit Site(Stage& of_run) : stage(of_run) {
    for (GroupId group; group.value <= kGroups; ++group.value) groups.emplace_back(stage, group);
  }
  [[nodiscard]] GroupWatch& watch(GroupId group) { return groups.at(group.value); }

  Stage& stage;
  WriteLedger ledger{stage};
  std::deque<GroupWatch> groups;
  Meetings meetings{stage, addresses};
  std::set<NodeId> listening;  ///< the machines that have a process
  std::optional<SimulatedEndpoints> endpoints;
  std::uint32_t duplication_ppm = 0;
  bool garbles = false;  ///< a power failure garbles a sector that is being written
  NodeId last_run;       ///< the machine of the last job
};

class Machine final : private SimulatedRuntime::Host {
 public:
  /// A runtime of the machine. Events refer to it, so it is used again instead of destroyed.
  struct Lanes final : SimulatedRuntime::Host {
    explicit Lanes(Machine& of) : machine(of), runtime(of.runtime, *this, of.draw(), of.work_delay_max()) {}
    ~Lanes() = default;
    Lanes(const Lanes&) = delete;
    Lanes& operator=(const Lanes&) = delete;

    void on_protocol_ran(NodeId host) override {
      if (after_protocol) after_protocol();
      on_lane_ran(host);
    }
    void on_lane_ran(NodeId /*host*/) override { machine.after_job(); }
    /// Drops the jobs.
    void release() {
      runtime.end_life();
      after_protocol = nullptr;
      is_taken = false;
    }

    Machine& machine;
    SimulatedRuntime runtime;
    std::function<void()> after_protocol;
    bool is_taken = false;
  };

  Machine(Site& at, NodeId host)
      : site(at),
        id(host),
        random(at.stage.stream(Draws::machine, host.value)),
        runtime(at.stage.heap, *this, host, draw(), work_delay_max()),
        disk(at.stage.seed, host) {}
  ~Machine() = default;
  Machine(const Machine&) = delete;
  Machine& operator=(const Machine&) = delete;

  [[nodiscard]] std::uint64_t draw() { return random.draw() | 1; }
  [[nodiscard]] Lanes& take_lanes() {
    const auto free = std::find_if(lanes.begin(), lanes.end(), [](const Lanes& each) { return !each.is_taken; });
    Lanes& taken = free != lanes.end() ? *free : lanes.emplace_back(*this);
    taken.is_taken = true;
    return taken;
  }
  [[nodiscard]] std::unique_ptr<Transport> transport(GroupId group) {
    return std::make_unique<AddressedTransport>(site.endpoints.value().transport(id, group), id, site,
                                                [this] { return random.chance(site.duplication_ppm); });
  }

  Site& site;
  const NodeId id;  ///< see Directory
  RandomStream random;
  SimulatedRuntime runtime;  ///< has the clock and the faults, and no jobs
  std::deque<Lanes> lanes;
  HostDisk disk;
  std::function<void()> after_job;
  std::uint64_t recoveries_until_power_cut = 0;  ///< the power fails just after that many; zero: never
  std::optional<std::size_t> starts_max;         ///< see hosting::Process
  bool has_allowed_rise = false;                 ///< so its host must not return to the previous release
  bool may_be_wiped = false;                     ///< the host has told the operator so
  TimePoint new_replicas_hang_until;             ///< as if their snapshots were large
  Duration restore_time{};                       ///< of each snapshot that a leader sends
  std::uint64_t restore_failures = 0;            ///< so many of those restores fail
  Duration callback_time{};                      ///< of each callback of HostSetup
  std::uint64_t callback_failures = 0;           ///< so many of them throw, while the host serves
  /// The power fails that many file calls after the first write of the next turn that cleans a log or serves several
  /// groups, because other writes rarely span two sectors. Zero: never.
  std::uint64_t calls_until_power_cut = 0;

 private:
  [[nodiscard]] Duration work_delay_max() const {
    return std::chrono::microseconds(site.stage.is_checked ? 2000 : 500);
  }

  void on_protocol_ran(NodeId /*host*/) override {}
  void on_lane_ran(NodeId /*host*/) override {}
};

}  // namespace libraft::testkit::placed
