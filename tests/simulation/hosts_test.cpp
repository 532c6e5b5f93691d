// Hosts of several groups on one shared log, in simulated clusters.
#include "support/catch.hpp"
#include "support/counter.hpp"

#include <libraft/testkit/simulate.hpp>

#include <cstdint>
#include <memory>
#include <string>
#include <system_error>

namespace libraft::test::hosts {
namespace {

/// Gives no replies.
struct Mute final : StateMachine {
  void apply(ApplyBatch&) override {}
  std::unique_ptr<SnapshotTask> begin_snapshot() override { return snapshot_of(Bytes("0")); }
  std::error_code restore(SnapshotReader&) override { return {}; }
};

testkit::Service counting_service() {
  testkit::Service service;
  service.machine = [] { return std::make_unique<Counter>(); };
  service.command = [](testkit::Random& random, std::uint64_t number) {
    return Bytes("count " + std::to_string(number) + std::string(random.below(600), '.'));
  };
  return service;
}

testkit::SimulateOptions host_options(std::uint64_t seeds, double seconds) {
  testkit::SimulateOptions options;
  options.hosts = true;
  options.seeds = seeds;
  options.jobs = 1;
  options.nodes = 3;
  options.seconds = seconds;
  return options;
}

}  // namespace

TEST_CASE("groups survive torn writes of their shared log while it is cleaned, and while they sleep, come and go") {
  testkit::SimulateOptions options = host_options(6, 30);
  options.faults = {"disk.lost_writes", "disk.garbled_sector", "process.crash_in_write",
                    "group.restart",    "group.discard",       "group.turnover"};
  const testkit::SimulateReport report = simulate(counting_service(), options);
  INFO(to_text(report) << counts_of(report));
  CHECK(report.violations.empty());
  CHECK(report.effects.contains("disk.torn_write"));
  for (const char* mark :
       {"host_log_file_deleted", "host_cleaning_interrupted", "host_shared_write", "host_shared_write_interrupted",
        "host_torn_write_suspected", "host_snapshot_wanted", "host_group_slept", "host_group_removed",
        "host_replica_discarded", "host_election_waited", "host_transfer_waited", "host_restore_waited"}) {
    CAPTURE(mark);
    CHECK(report.marks.at(mark) > 0);
  }
}

TEST_CASE("groups repair the damaged files of their shared log, also if the power fails during its salvage") {
  testkit::SimulateOptions options = host_options(8, 30);
  options.faults = {"disk.rot", "disk.flip", "disk.lost_writes", "process.crash_in_write"};
  const testkit::SimulateReport report = simulate(counting_service(), options);
  INFO(to_text(report) << counts_of(report));
  CHECK(report.violations.empty());
  for (const char* effect : {"disk.overwritten", "disk.bad_sector", "disk.file_shortened", "disk.file_removed"}) {
    CAPTURE(effect);
    CHECK(report.effects.contains(effect));
  }
  for (const char* mark :
       {"host_salvage_at_open", "host_salvage_while_open", "host_salvage_interrupted", "host_opening_interrupted",
        "host_group_repaired", "host_snapshot_salvaged", "host_mark_damaged", "host_roster_damaged"}) {
    CAPTURE(mark);
    CHECK(report.marks.at(mark) > 0);
  }
}

TEST_CASE("all groups of a host recover from a lost disk, a deleted folder and an old copy") {
  for (const std::string fault : {"disk.wiped", "disk.deleted_folder", "disk.old_copy"}) {
    testkit::SimulateOptions options = host_options(2, 30);
    options.faults = {fault};
    const testkit::SimulateReport report = simulate(counting_service(), options);
    INFO(fault << ": " << to_text(report));
    CHECK(report.violations.empty());
    CHECK(report.faults.contains(fault));
  }
}

TEST_CASE("a seed of hosts gives the same run twice, and its trace shows all groups") {
  const testkit::SimulateOptions options = host_options(1, 5);
  const testkit::RunRecord first = record(counting_service(), options);
  CHECK(!first.violation);
  CHECK(first.trace.find("group 3: ") != std::string::npos);
  CHECK((first.trace == record(counting_service(), options).trace));
}

TEST_CASE("a violation in a further group names the group, and how to repeat the run on hosts") {
  testkit::Service service = counting_service();
  // The model and the three nodes of the first group come first.
  service.machine = [made = std::make_shared<int>(0)]() -> std::unique_ptr<StateMachine> {
    if (++*made == 5) return std::make_unique<Mute>();
    return std::make_unique<Counter>();
  };
  testkit::SimulateOptions options = host_options(1, 5);
  options.faults.emplace();
  options.shrink = false;
  options.replay_command = "sim";
  const testkit::SimulateReport report = simulate(service, options);
  REQUIRE(report.violations.size() == 1);
  INFO(to_text(report));
  CHECK(report.violations[0].sentence.find(" s: group 2: ") != std::string::npos);
  CHECK(report.violations[0].replay == "sim --seed 1 --hosts --nodes 3 --seconds 5 --faults none");
}

TEST_CASE("hosts refuse the faults that they cannot have, and a single group ignores those of hosts") {
  testkit::SimulateOptions options = host_options(1, 1);
  options.faults = {"disk.swapped"};
  CHECK(validate(counting_service(), options) == "Hosts do not have the fault disk.swapped.");
  options.hosts = false;
  options.faults = {"group.discard"};
  const testkit::SimulateReport report = simulate(counting_service(), options);
  CHECK(report.violations.empty());
  CHECK(report.faults.empty());
}

}  // namespace libraft::test::hosts
