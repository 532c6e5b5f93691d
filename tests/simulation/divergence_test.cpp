// Replicas that diverge, in simulated clusters.
#include "support/catch.hpp"
#include "support/counter.hpp"

#include <libraft/testkit/simulate.hpp>

#include <memory>
#include <string>

namespace libraft::test {

TEST_CASE("the members notice the replicas that diverge, and no others") {
  testkit::Service service;
  service.machine = [] { return std::make_unique<Counter>(); };
  service.command = [](testkit::Random&, std::uint64_t number) { return Bytes("count " + std::to_string(number)); };
  service.uses_submit = true;
  testkit::SimulateOptions options;
  options.seeds = 4;
  options.jobs = 1;
  options.nodes = 3;
  options.seconds = 2;
  options.faults = {"process.divergence", "process.crash", "network.loss"};
  const testkit::SimulateReport report = simulate(service, options);
  INFO(to_text(report));
  CHECK(report.violations.empty());
  CHECK(report.faults.at("process.divergence") == 4);
  CHECK(report.marks.at("replica_outvoted") > 0);
}

}  // namespace libraft::test
