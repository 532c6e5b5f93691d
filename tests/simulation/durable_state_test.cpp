// State machines of which the storage has no copy, under random faults.
#include "support/catch.hpp"
#include "support/stored_list.hpp"

#include <libraft/testkit/simulate.hpp>

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <system_error>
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

TEST_CASE("a leader sleeps while it keeps a capture for a dead follower, and removes the capture in time") {
  using std::chrono::seconds;
  SimulationOptions options;
  options.core.heartbeat_interval = std::chrono::milliseconds(100);
  options.core.election_timeout = seconds(1);
  options.core.trailing_entries = options.core.trailing_entries_for_followers_max = 0;
  options.adjust = [](NodeId, NodeOptions& node) { node.sleep_interval = seconds(10); };
  Simulation cluster(
      options,
      [&cluster](NodeId id) { return std::make_unique<StoredList>(cluster.state_machine_disk(id), Kind::files); },
      wal_storages());
  cluster.start_all();
  cluster.run_for(seconds(5));
  const NodeId leader = cluster.leader();
  const NodeId follower{leader.value % 3 + 1};
  cluster.crash(follower);
  cluster.propose(leader, Bytes("1"), {}, [](std::error_code error, const Applied&) { CHECK(!error); });
  cluster.run_for(seconds(3));
  cluster.take_snapshot(leader, seconds(1), [](std::error_code error, LogId) { CHECK(!error); });
  cluster.run_for(seconds(1));
  const auto has_capture = [&] {
    return cluster.state_machine_disk(leader).contents("/transfers/outgoing-0/a").has_value();
  };

  cluster.lose_large(leader, follower, true);
  cluster.start(follower);
  REQUIRE(cluster.run_until(has_capture, seconds(30)));
  cluster.crash(follower);
  CHECK(cluster.run_until([&] { return cluster.status(leader).is_asleep; }, seconds(5)));
  cluster.run_for(seconds(40));
  CHECK(has_capture());
  cluster.run_for(seconds(45));
  CHECK_FALSE(has_capture());
}

TEST_CASE("a state whose sync does nothing is found") {
  const SimulateReport report = simulate_list(Kind::never_synced, 20, power_failures());
  INFO(to_text(report));
  REQUIRE(report.violations.size() == 1);
  CHECK(report.violations[0].sentence.find("an undamaged storage is salvaged") != std::string::npos);
}

}  // namespace libraft::test::durable_state
