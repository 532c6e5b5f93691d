// Faults that destroy stored data: those that simulate() draws, and stories that lie beyond its limits.
#include "checks/checks.hpp"
#include "checks/invariant_names.hpp"
#include "simulation/node_access.hpp"
#include "support/catch.hpp"
#include "support/counter.hpp"
#include "support/slow_build.hpp"

#include <libraft/testkit/simulate.hpp>
#include <libraft/testkit/simulation.hpp>

#include <memory>
#include <string>

namespace libraft::test {
namespace {

using namespace std::chrono_literals;

/// Three nodes on the durable storage, under all checks.
struct CheckedCluster {
  explicit CheckedCluster(const testkit::SimulationOptions& options)
      : nodes(
            options, [](NodeId) { return std::make_unique<Counter>(); }, testkit::wal_storages()) {
    watch(nodes, checks);
  }
  [[nodiscard]] std::string verdict() const {
    const auto& first = checks.verdicts().first();
    return first ? testkit::with_invariant_name(first->invariant) + ": " + first->sentence : "";
  }

  testkit::Checks checks{{}};
  testkit::Simulation nodes;
};

}  // namespace

TEST_CASE("each fault that destroys data strikes, and the cluster survives it") {
  const std::string fault =
      GENERATE("disk.rot", "disk.flip", "disk.lost_tail", "disk.garbled_sector", "disk.snapshot_rot", "disk.old_copy",
               "disk.deleted_folder", "disk.swapped", "disk.wiped_founders");
  testkit::Service service;
  service.machine = [] { return std::make_unique<Counter>(); };
  service.command = [](testkit::Random&, std::uint64_t number) { return Bytes("count " + std::to_string(number)); };
  testkit::SimulateOptions options;
  options.seeds = is_sampled() ? 2 : 5;
  options.jobs = 1;
  options.nodes = 3;
  options.seconds = 20;
  options.faults = {fault, "disk.lost_writes"};
  const testkit::SimulateReport report = simulate(service, options);
  INFO(fault << ": " << to_text(report));
  CHECK(report.violations.empty());
  CHECK(report.faults.contains(fault));
}

// No disk of a placed group is recorded yet, so both incarnations count as voters. Node 3 stays down, or each could win
// another vote.
TEST_CASE("one vote does not elect two incarnations of a node") {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    CAPTURE(seed);
    testkit::SimulationOptions options;
    options.seed = seed;
    options.core.pre_vote = false;
    options.adjust = [](NodeId id, NodeOptions& node) { node.core.election_timeout *= id == NodeId{2} ? 100 : 1; };
    CheckedCluster cluster(options);
    testkit::Simulation& nodes = cluster.nodes;
    set_provenance(nodes, {.bootstraps_with_majority = true});
    const auto start_both = [&nodes] {
      for (const NodeId id : {NodeId{1}, NodeId{2}}) nodes.start(id);
    };
    start_both();
    REQUIRE(nodes.run_until([&] { return nodes.status({2}).term == Term{1}; }, 10s));
    nodes.cut({1}, {2}, true);
    REQUIRE(nodes.run_until([&] { return nodes.leader() == NodeId{1}; }, 1s));
    nodes.crash({1});
    REQUIRE(nodes.swap_disk({1}));
    if (seed % 2 == 0) nodes.crash({2});  // it then knows only the id for which it has voted
    nodes.heal();
    start_both();
    REQUIRE(nodes.run_until([&] { return nodes.leader() == NodeId{1}; }, 20s));
    CHECK(nodes.status({1}).term > Term{1});
    CHECK(cluster.verdict().empty());
  }
}

TEST_CASE("idle nodes whose folders are deleted fail within a second") {
  CheckedCluster cluster({});
  cluster.nodes.start_all();
  cluster.nodes.run_for(5s);
  for (const NodeId id : {NodeId{1}, NodeId{2}, NodeId{3}}) REQUIRE(cluster.nodes.delete_folder(id));
  cluster.nodes.run_for(1s);
  for (const NodeId id : {NodeId{1}, NodeId{2}, NodeId{3}}) CHECK(cluster.nodes.status(id).state == NodeState::failed);
  CHECK(cluster.verdict().empty());
}

}  // namespace libraft::test
