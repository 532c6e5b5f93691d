// Backups, restores and recoveries, in simulated clusters.
#include "support/catch.hpp"
#include "support/counter.hpp"

#include <libraft/storage/memory_storage.hpp>
#include <libraft/testkit/simulate.hpp>

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace libraft::test {
namespace {

testkit::Service counted_service() {
  testkit::Service service;
  service.machine = [] { return std::make_unique<Counter>(); };
  service.command = [](testkit::Random&, std::uint64_t number) { return Bytes("count " + std::to_string(number)); };
  service.uses_submit = true;
  service.handles_disk_errors = true;
  return service;
}

testkit::SimulateOptions runs_with_crashes(std::vector<std::string> faults) {
  testkit::SimulateOptions options;
  options.seeds = 3;
  options.jobs = 1;
  options.nodes = 3;
  options.seconds = 3;
  faults.insert(faults.end(), {"process.crash", "disk.lost_writes"});
  options.faults = std::move(faults);
  return options;
}

}  // namespace

TEST_CASE("a restored or recovered cluster continues the old one, also on hosts and with a durable state") {
  const std::string fault = GENERATE("cluster.restore", "cluster.recover");
  const std::string other = GENERATE("request.backup", "disk.state_error");
  testkit::SimulateOptions options = runs_with_crashes({fault, other});
  options.hosts = GENERATE(false, true);
  const testkit::SimulateReport report = simulate(counted_service(), options);
  INFO(to_text(report));
  CHECK(report.violations.empty());
  CHECK(report.faults.contains(fault));
}

TEST_CASE("a cluster without disks makes backups, and is not restored") {
  testkit::Service service = counted_service();
  service.memory = memory_storages;
  const testkit::SimulateReport report = simulate(service, runs_with_crashes({"request.backup", "cluster.restore"}));
  INFO(to_text(report));
  CHECK(report.violations.empty());
  CHECK(report.effects.contains("request.backup_saved"));
  CHECK_FALSE(report.faults.contains("cluster.restore"));
}

}  // namespace libraft::test
