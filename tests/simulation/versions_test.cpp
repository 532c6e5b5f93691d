// Simulated runs with old data and with the previous release, and the versions with which placed groups begin.
#include "simulation/host_scene.hpp"
#include "support/catch.hpp"
#include "support/forwarding_storage.hpp"

#include <libraft/storage/memory_storage.hpp>
#include <libraft/testkit/simulate.hpp>

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace libraft::testkit::placed {
namespace {

SimulateOptions short_runs_with(std::vector<std::string> faults) {
  return {.seeds = 4, .jobs = 1, .faults = std::move(faults), .seconds = 2, .shrink = false};
}

struct FloorStorage final : test::ForwardingStorage {
  using ForwardingStorage::ForwardingStorage;
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return kOldestClusterVersion; }
};

}  // namespace

TEST_CASE("unequal logs of an old release pass the edge, also with holds and late members") {
  SimulateOptions options = short_runs_with({"disk.old_data", "process.upgrade", "process.crash"});
  const SimulateReport report = simulate(counted_service(), options);
  INFO(to_text(report));
  CHECK(report.violations.empty());
  CHECK(report.faults.at("disk.old_data") == report.seeds);
}

TEST_CASE("a storage that declares the oldest cluster version keeps the cluster there, and needs no waiver") {
  Service service = counted_service();
  service.memory = [] {
    return [inner = memory_storages()](NodeId id) { return std::make_unique<FloorStorage>(inner(id)); };
  };
  const SimulateReport report = simulate(service, short_runs_with({"process.upgrade"}));
  INFO(to_text(report));
  CHECK(report.violations.empty());
  CHECK(report.waivers.empty());
}

TEST_CASE("a placed group that is created while a host is down begins at the version of the placement") {
  Scene scene(3);
  SimulatedHost& caller = scene.fleet.host(scene.voters.at(1));
  const auto has_risen = [&caller] { return caller.status({}).versions.cluster == kNewestClusterVersion; };
  REQUIRE(scene.fleet.run_until(has_risen, kPatience));
  scene.faults.hold_down(scene.victim().id(), kLongOutage);
  static constexpr GroupId kLate{2};
  scene.calls.create(caller, kLate);
  REQUIRE(scene.fleet.run_until([&caller] { return caller.status(kLate).applied != LogIndex{}; }, kPatience));
  CHECK(caller.status(kLate).configuration.voters.size() == 3);
  CHECK(caller.status(kLate).versions.cluster == kNewestClusterVersion);
  CHECK(!scene.stage.verdicts.has_violation());
}

}  // namespace libraft::testkit::placed
