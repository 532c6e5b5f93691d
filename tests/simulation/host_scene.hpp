// Scene: a simulated cluster of hosts without random faults, for tests that script a situation.
#pragma once

#include "placed/actor.hpp"
#include "support/counter.hpp"

#include <chrono>
#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace libraft::testkit::placed {

using namespace std::chrono_literals;

inline constexpr GroupId kCutGroup{1};
inline constexpr Duration kLongOutage = 1h;

inline Service counted_service() {
  Service service;
  service.machine = [] { return std::make_unique<test::Counter>(); };
  service.command = [](Random& /*random*/, std::uint64_t /*number*/) { return Bytes(std::string(100, '.')); };
  return service;
}

/// Group 1 has a snapshot and some entries on three hosts. The victim is one of them.
struct Scene {
  explicit Scene(std::uint64_t founders, Service service = counted_service())
      : stage{std::move(service), 1}, fleet(stage, founders) {
    for (NodeId id{1}; id.value <= founders; ++id.value) faults.start(id);
    calls.wanted = {kCutGroup};
    calls.complete(placement::Create{{kCutGroup}, kFactor});
    write(fleet.host({1}), 10);
    for (const SimulatedHost& host : fleet.hosts) {
      if (host.status(kCutGroup).log_last != LogId{}) voters.push_back(host.id());
    }
  }
  ~Scene() { fleet.end(); }
  Scene(const Scene&) = delete;
  Scene& operator=(const Scene&) = delete;

  [[nodiscard]] SimulatedHost& victim() { return fleet.host(voters.at(0)); }
  [[nodiscard]] std::size_t set_aside() {
    return victim().local() != nullptr ? victim().local()->records.set_aside().listed().size() : 0;
  }
  [[nodiscard]] std::set<std::uint64_t> writes_of_victim() {
    return fleet.site.ledger.writes_in(fleet.replicas(victim().id()), kNever);
  }
  void write(SimulatedHost& through, int count) {
    for (; count > 0; --count) clients.write(through, kCutGroup);
    fleet.run_for(300ms);
  }
  void begin_recovery(SimulatedHost& host) {
    Recoveries::Call call;
    call.done = [this](const Expected<RecoveryPlan>& planned) { has_ended = planned.has_value(); };
    recoveries.begin(host, std::move(call));
  }
  /// The victim has writes that the survivor lacks, and is down during the recovery.
  void recover_elsewhere() {
    faults.hold_down(voters.at(1), kLongOutage);
    write(victim(), 2);
    for (const NodeId id : {voters.at(0), voters.at(2)}) faults.hold_down(id, kLongOutage);
    SimulatedHost& survivor = fleet.host(voters.at(1));
    survivor.start();
    fleet.run_for(1s);
    begin_recovery(survivor);
    fleet.run_until([this] { return has_ended; }, kPatience);
    has_ended = false;
  }

  Stage stage;
  Fleet fleet;
  PassingFaults faults{fleet};
  Operator calls{fleet, faults};
  Recoveries recoveries{fleet};
  RoutedClients clients{fleet};
  std::vector<NodeId> voters;
  bool has_ended = false;
};

}  // namespace libraft::testkit::placed
