// State machines of which the storage has no copy, under random faults.
#include "support/catch.hpp"
#include "support/stored_list.hpp"

#include <libraft/testkit/simulate.hpp>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

namespace libraft::test::durable_state {

using namespace libraft::testkit;
using Kind = StoredList::Kind;

static SimulateReport simulate_list(Kind kind, std::uint64_t seeds, const std::vector<std::string>& faults) {
  Service service;
  service.durable_machine = [kind](FileSystem& files) { return std::make_unique<StoredList>(files, kind); };
  service.command = [](Random&, std::uint64_t number) { return Bytes(std::to_string(number)); };
  service.query = [](Random&) { return std::string("state"); };
  service.uses_submit = true;
  SimulateOptions options;
  options.seeds = seeds;
  options.jobs = 1;
  options.nodes = 3;
  options.seconds = 10;
  options.faults = faults;
  options.shrink = false;
  options.violations_max = 1;
  return simulate(service, options);
}

static std::vector<std::string> power_failures() {
  return {"process.crash", "process.crash_in_write", "disk.lost_writes", "network.partition"};
}

TEST_CASE("a state without a stored copy survives power failures") {
  const SimulateReport report = simulate_list(GENERATE(Kind::streamed, Kind::files), 6, power_failures());
  INFO(to_text(report));
  CHECK(report.violations.empty());
  CHECK(report.crashes > 0);
  CHECK(report.marks.at("snapshot_restored") > 0);
}

TEST_CASE("a state without a stored copy survives damage to the storage") {
  const SimulateReport report = simulate_list(Kind::files, 6, {"process.crash", "disk.lost_tail", "disk.rot"});
  INFO(to_text(report));
  CHECK(report.violations.empty());
  CHECK(report.marks.at("repair_begun") > 0);
}

TEST_CASE("a state whose sync does nothing is found") {
  const SimulateReport report = simulate_list(Kind::never_synced, 20, power_failures());
  INFO(to_text(report));
  REQUIRE(report.violations.size() == 1);
  CHECK(report.violations[0].sentence.find("an undamaged storage is salvaged") != std::string::npos);
}

}  // namespace libraft::test::durable_state
