#include "checks/checks.hpp"
#include "support/catch.hpp"
#include "support/counter.hpp"
#include "support/slow_build.hpp"

#include <libraft/storage/memory_storage.hpp>
#include <libraft/testkit/simulation.hpp>

#include <cstdint>
#include <memory>
#include <set>
#include <string>

using namespace libraft;
using namespace libraft::test;
using namespace libraft::testkit;
using namespace std::chrono_literals;

TEST_CASE("iL5: a day without faults has one election and no retry") {
  SimulationOptions options;
  options.core.heartbeat_interval = 500ms;
  options.core.election_timeout = 5s;
  options.core.snapshot_after_entries = 100;
  options.core.trailing_entries = 20;
  Simulation cluster(
      options, [](NodeId) { return std::make_unique<Counter>(); }, memory_storages());
  Checks checks({});
  watch(cluster, checks);
  cluster.start_all();
  REQUIRE(cluster.run_until([&] { return cluster.leader() != NodeId{}; }, 60s));
  const NodeId leader = cluster.leader();

  const std::uint64_t minutes = is_sampled() ? 2 * 60 : 24 * 60;
  std::uint64_t done = 0;
  for (std::uint64_t minute = 1; minute <= minutes; ++minute) {
    const auto count = [&done, expected = std::to_string(minute)](std::error_code error, const Applied& applied) {
      if (!error && applied.reply.view() == expected) ++done;
    };
    cluster.propose(leader, Bytes("x"), {}, count);
    cluster.run_for(30s);
    cluster.query(leader, "", {}, count);
    cluster.run_for(30s);
  }
  CHECK(done == 2 * minutes);

  checks.finish();
  CHECK(!checks.verdicts().has_violation());
  // Only harmless situations occurred: after the election, the version rose.
  std::set<std::string> hit;
  for (const auto& [name, times] : checks.marks()) {
    if (times != 0) hit.emplace(name);
  }
  hit.erase("commit_before_own_write");  // chance decides whether the leader's disk is ever the slowest
  CHECK(hit == std::set<std::string>{"versions_raised"});
  std::uint64_t elections = 0;
  for (std::uint64_t id = 1; id <= options.nodes; ++id) {
    const Metrics metrics = cluster.metrics({id});
    elections += metrics.elections_started;
    CHECK(metrics.entries_truncated == 0);
    CHECK(metrics.snapshots_sent == 0);
    CHECK(metrics.snapshots_installed == 0);
    CHECK(metrics.messages_dropped == 0);
    CHECK(metrics.proposals_refused == 0);
    CHECK(metrics.snapshots_taken >= minutes / 100);
    CHECK(cluster.status({id}).term == Term{1});
  }
  CHECK(elections == 1);
}
