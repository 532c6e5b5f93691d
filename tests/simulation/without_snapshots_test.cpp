// Simulated clusters and hosts whose state machine has no snapshots.
#include "host_scene.hpp"
#include "support/catch.hpp"
#include "support/slow_build.hpp"
#include "support/unsaved_counter.hpp"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace libraft::testkit::placed {
namespace {

Service unsaved_service() {
  Service service = counted_service();
  service.machine = [] { return std::make_unique<test::UnsavedCounter>(); };
  service.describe_state = [](StateMachine& machine) { return std::string(machine.query("").value().view()); };
  service.uses_submit = true;
  service.handles_disk_errors = true;
  return service;
}

}  // namespace

TEST_CASE("a service without snapshots passes the simulation") {
  SimulateOptions options;
  options.hosts = GENERATE(false, true);
  options.seeds = test::is_full_run() && !test::kIsSlowBuild ? 200 : 3;
  options.jobs = 1;
  options.seconds = 5;
  options.shrink = false;
  const SimulateReport report = simulate(unsaved_service(), options);
  INFO(to_text(report));
  CHECK(report.violations.empty());
  CHECK(report.requests > 0);
  // A long search would miss that mark. On hosts, the placement group reaches it.
  CHECK((options.hosts || !report.marks.contains("snapshot_restored")));

  options.hosts = true;
  options.placement = true;
  CHECK(validate(unsaved_service(), options) == "A run with a placement needs snapshots.");
}

TEST_CASE("a node without snapshots repairs a damaged log, also with peers of the previous release") {
  const bool has_old_peers = GENERATE(false, true);
  SimulateOptions options;
  options.faults = std::vector<std::string>{"disk.rot"};
  if (has_old_peers) options.faults->emplace_back("process.upgrade");
  options.first_seed = 8;
  options.seeds = 3;
  options.jobs = 1;
  options.seconds = 8;
  options.shrink = false;
  const SimulateReport report = simulate(unsaved_service(), options);
  INFO(to_text(report));
  CHECK(report.violations.empty());
  CHECK(report.marks.at("repair_begun") > 0);
  CHECK(!report.waivers.contains("applied_entries_lost"));
}

TEST_CASE("a group without snapshots moves to another host") {
  Scene scene(4, unsaved_service());
  const LogIndex applied = scene.victim().status(kCutGroup).applied;
  const NodeId to = *std::find_if(scene.fleet.started.begin(), scene.fleet.started.end(),
                                  [&scene](NodeId id) { return !placement::contains(scene.voters, id); });
  REQUIRE(scene.calls.complete(placement::Move{kCutGroup, scene.victim().id(), to}));
  CHECK(scene.fleet.host(to).status(kCutGroup).applied > applied);
  CHECK_FALSE(scene.stage.verdicts.has_violation());
}

}  // namespace libraft::testkit::placed
