// Services of users on simulated hosts, with and without an operator.
#include "host_scene.hpp"
#include "support/catch.hpp"
#include "support/counter.hpp"

#include <libraft/testkit/simulate.hpp>

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <system_error>
#include <vector>

namespace libraft::test::hosts {
namespace {

/// Forgets its count in a snapshot.
struct Forgetful final : StateMachine {
  void apply(ApplyBatch& batch) override { counter.apply(batch); }
  std::unique_ptr<SnapshotTask> begin_snapshot() override { return snapshot_of(Bytes("0")); }
  std::error_code restore(SnapshotReader& snapshot) override { return counter.restore(snapshot); }
  Counter counter;
};

testkit::Service counting_service() {
  testkit::Service service;
  service.machine = [] { return std::make_unique<Counter>(); };
  service.command = [](testkit::Random& random, std::uint64_t number) {
    return Bytes("count " + std::to_string(number) + std::string(random.below(600), '.'));
  };
  service.uses_submit = true;
  return service;
}

testkit::SimulateOptions host_options(bool has_operator, double seconds) {
  testkit::SimulateOptions options;
  options.hosts = true;
  options.placement = has_operator;
  options.seeds = 1;
  options.jobs = 1;
  options.seconds = seconds;
  options.shrink = false;
  return options;
}

/// Runs seeds without an operator until each of the `wanted` faults and marks has occurred. Returns the others.
std::set<std::string> missing_after_search(const std::vector<std::string>& faults, double seconds,
                                           std::set<std::string> wanted) {
  testkit::SimulateOptions options = host_options(false, seconds);
  options.faults = faults;
  for (; options.first_seed <= 100 && !wanted.empty(); ++options.first_seed) {
    const testkit::SimulateReport report = simulate(counting_service(), options);
    INFO(to_text(report));
    REQUIRE(report.violations.empty());
    std::erase_if(wanted, [&report](const std::string& name) {
      return report.faults.contains(name) || (report.marks.contains(name) && report.marks.at(name) > 0);
    });
  }
  return wanted;
}

const std::set<std::string> kNone;

}  // namespace

TEST_CASE("groups survive torn writes of their shared log while it is cleaned, and while they sleep, come and go") {
  CHECK(missing_after_search({"disk.lost_writes", "disk.garbled_sector", "process.crash_in_write", "group.restart",
                              "group.discard", "group.turnover", "group.crowd"},
                             10,
                             {"disk.garbled_sector", "group.restart", "group.discard", "host_cleaning_interrupted",
                              "host_shared_write_interrupted", "host_opening_interrupted", "host_group_slept",
                              "host_elections_waited", "host_transfers_waited"}) == kNone);
}

TEST_CASE("groups repair the damaged files of their shared log, also if the power fails during its salvage") {
  CHECK(missing_after_search({"disk.rot", "disk.flip", "disk.lost_tail", "disk.snapshot_rot", "process.crash_in_write"},
                             3,
                             {"disk.rot", "disk.flip", "disk.lost_tail", "disk.snapshot_rot", "host_salvage_at_open",
                              "host_mark_damaged"}) == kNone);
}

TEST_CASE("all groups of a host recover from a lost disk, a deleted folder and an old copy") {
  const std::string fault = GENERATE("disk.wiped", "disk.deleted_folder", "disk.old_copy");
  CHECK(missing_after_search({fault}, 6, {fault}) == kNone);
}

TEST_CASE("hosts bear crash loops, and callbacks that are slow or fail") {
  CHECK(
      missing_after_search({"process.crash_loop", "process.slow_callback", "process.failed_callback", "group.turnover"},
                           8, {"process.crash_loop", "host_callback_blocked", "host_callback_failed"}) == kNone);
}

TEST_CASE("a sound cluster of hosts passes the drills that need no operator") {
  CHECK(missing_after_search({}, 0.1,
                             {"drill.sleeping_leader", "drill.garbage", "drill.crash_loop", "drill.blocked_callback",
                              "host_restore_failed", "drill.slow_host"}) == kNone);
}

TEST_CASE("a group that ends with more voters than the operator has asked for is a violation") {
  using namespace testkit::placed;
  const std::uint64_t voters = GENERATE(3u, 4u);
  Scene scene(4);
  REQUIRE(scene.calls.complete(libraft::placement::Resize{{kCutGroup}, voters}));
  run_ending({scene.fleet, scene.faults, scene.calls, scene.recoveries, scene.clients}, {});
  CHECK(scene.stage.verdicts.first().value_or(testkit::BrokenRule()).invariant == (voters == kFactor ? "" : "iM20"));
}

TEST_CASE("a seed of hosts gives the same run twice, and its trace has the logs of the hosts and all groups") {
  const testkit::SimulateOptions options = host_options(GENERATE(false, true), 2);
  const testkit::RunRecord first = record(counting_service(), options);
  CHECK(!first.violation);
  CHECK(first.trace.contains("host 1: node 1 hosts 0 groups"));
  CHECK(first.trace.contains("group 3: "));
  CHECK((first.trace == record(counting_service(), options).trace));
}

TEST_CASE("a state machine with a bug in its snapshots fails on hosts, and the report says how to repeat the run") {
  testkit::Service service = counting_service();
  service.machine = [] { return std::make_unique<Forgetful>(); };
  testkit::SimulateOptions options = host_options(true, 4);
  options.seeds = 20;
  options.faults.emplace();
  options.violations_max = 1;
  options.replay_command = "sim";
  const testkit::SimulateReport report = simulate(service, options);
  INFO(to_text(report));
  REQUIRE(report.violations.size() == 1);
  const testkit::FailedRun& failed = report.violations[0];
  CHECK((failed.invariant == "iS7" || failed.invariant == "iR2"));
  CHECK(failed.sentence.contains("group "));
  CHECK(failed.replay == "sim --seed " + std::to_string(failed.seed) + " --placement --seconds 4 --faults none");

  options.first_seed = failed.seed;
  const testkit::RunRecord run = record(service, options);
  CHECK(run.trace.contains("VIOLATION of " + failed.invariant));
  CHECK(run.html.contains("Violation of " + failed.invariant));
}

TEST_CASE("a run of hosts has only the faults that its options name") {
  testkit::SimulateOptions options = host_options(true, 4);
  options.seeds = 2;
  options.faults = {"process.pause", "operator.wrong_address"};
  const testkit::SimulateReport report = simulate(counting_service(), options);
  CHECK(report.violations.empty());
  CHECK(report.faults.at("operator.wrong_address") == 2);
  CHECK(report.faults.contains("process.pause"));
  CHECK(!report.faults.contains("process.crash"));
}

TEST_CASE("hosts refuse the faults that they cannot have, and a single group ignores those of hosts") {
  testkit::SimulateOptions options = host_options(false, 1);
  options.faults = {"options.mixed"};
  CHECK(validate(counting_service(), options) == "Hosts do not have the fault options.mixed.");
  options.hosts = false;
  options.faults = {"group.discard"};
  const testkit::SimulateReport report = simulate(counting_service(), options);
  CHECK(report.violations.empty());
  CHECK(report.faults.empty());
}

TEST_CASE("the odd seeds of hosts have an operator, unless the options rule that out") {
  testkit::SimulateOptions options = host_options(false, 0.1);
  const auto has_operator = [&options](std::uint64_t seed) {
    options.first_seed = seed;
    return simulate(counting_service(), options).marks.contains("placed_group_recovered");
  };
  CHECK(!has_operator(3));
  options.placement.reset();
  CHECK(has_operator(3));
  CHECK(!has_operator(4));
}

}  // namespace libraft::test::hosts
