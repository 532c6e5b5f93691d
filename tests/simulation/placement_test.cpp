// Services of users on simulated hosts with routing, a placement and an operator.
#include "support/catch.hpp"
#include "support/counter.hpp"

#include <libraft/testkit/simulate.hpp>

#include <cstdint>
#include <memory>
#include <string>

namespace libraft::test::placement {
namespace {

/// Forgets its count in a snapshot.
struct Forgetful final : StateMachine {
  void apply(ApplyBatch& batch) override { counter.apply(batch); }
  std::unique_ptr<SnapshotTask> begin_snapshot() override { return snapshot_of(Bytes("0")); }
  std::error_code restore(SnapshotReader& snapshot) override { return counter.restore(snapshot); }
  Counter counter;
};

testkit::Service routed_counter() {
  testkit::Service service;
  service.machine = [] { return std::make_unique<Counter>(); };
  service.command = [](testkit::Random& /*random*/, std::uint64_t /*number*/) { return Bytes("up"); };
  service.uses_submit = true;
  return service;
}

testkit::SimulateOptions with_placement(std::uint64_t seeds) {
  testkit::SimulateOptions options;
  options.hosts = true;
  options.placement = true;
  options.seeds = seeds;
  options.jobs = 1;
  return options;
}

}  // namespace

TEST_CASE("a seed with a placement gives the same run twice, and its trace has the logs of the hosts") {
  const testkit::RunRecord first = record(routed_counter(), with_placement(1));
  CHECK(!first.violation);
  CHECK(first.trace.find("host 1: node 1 hosts 0 groups") != std::string::npos);
  CHECK((first.trace == record(routed_counter(), with_placement(1)).trace));
}

TEST_CASE("a state machine with a bug in its snapshots fails on hosts with a placement") {
  testkit::Service service = routed_counter();
  service.machine = [] { return std::make_unique<Forgetful>(); };
  testkit::SimulateOptions options = with_placement(10);
  options.first_seed = 4;  // which shows the bug without a fault
  options.violations_max = 1;
  options.replay_command = "sim";
  const testkit::SimulateReport report = simulate(service, options);
  REQUIRE(report.violations.size() == 1);
  CHECK(report.violations[0].invariant == "iS7");
  CHECK(report.violations[0].replay.starts_with("sim --seed " + std::to_string(report.violations[0].seed) +
                                                " --placement --seconds "));
  INFO(report.violations[0].replay);
  CHECK(report.violations[0].replay.find("--faults none") != std::string::npos);

  options.first_seed = report.violations[0].seed;
  const testkit::RunRecord run = record(service, options);
  CHECK(run.trace.find("VIOLATION of iS7 (state machine safety): ") != std::string::npos);
  CHECK(run.html.find("Violation of iS7 (state machine safety): ") != std::string::npos);
}

TEST_CASE("a run with a placement has only the faults that its options name") {
  testkit::SimulateOptions options = with_placement(2);
  options.faults = {"process.pause", "operator.wrong_address"};
  const testkit::SimulateReport report = simulate(routed_counter(), options);
  CHECK(report.violations.empty());
  CHECK(report.faults.at("operator.wrong_address") == 2);
  CHECK(report.faults.contains("process.pause"));
  CHECK(!report.faults.contains("process.crash"));
  options.faults = {"request.membership"};
  CHECK(validate(routed_counter(), options).starts_with("A run with a placement has no fault named"));
}

TEST_CASE("the odd seeds of hosts have a placement, unless the options or the service rule that out") {
  const auto has_placement = [](const testkit::Service& service, const testkit::SimulateOptions& options) {
    return simulate(service, options).marks.contains("placed_group_recovered");
  };
  testkit::Service service = routed_counter();
  testkit::SimulateOptions options = with_placement(1);
  options.nodes = 3;
  CHECK(validate(service, options) == "A run with a placement draws its own hosts.");
  options.placement.reset();
  options.seconds = 1;
  CHECK(!has_placement(service, options));
  options.nodes.reset();
  options.seconds.reset();
  CHECK(has_placement(service, options));
}

}  // namespace libraft::test::placement
