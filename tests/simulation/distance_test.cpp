// Single groups whose members are far apart, or many.
#include "support/catch.hpp"
#include "support/counter.hpp"
#include "support/slow_build.hpp"

#include <libraft/testkit/simulation.hpp>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>

namespace libraft::test::distance {
namespace {

using namespace std::chrono_literals;

std::unique_ptr<StateMachine> counter_of(NodeId /*node*/) {
  return std::make_unique<Counter>();
}

/// Each node notices at once when the process of another one ends, as with TCP.
testkit::LinkFaults links_with(Duration round_trip) {
  testkit::LinkFaults links;
  links.delay_min = round_trip * 49 / 100;
  links.delay_max = round_trip * 51 / 100;
  links.hint_ppm = 1'000'000;
  return links;
}

}  // namespace

TEST_CASE("the end of a leader costs one election, however long the links are") {
  const Duration round_trip = GENERATE(as<Duration>(), 2ms, 80ms, 200ms);
  const std::size_t nodes = GENERATE(3u, 5u);
  for (std::uint64_t seed = 1; seed <= (kIsSlowBuild ? 2 : 20); ++seed) {
    CAPTURE(round_trip / 1ms, nodes, seed);
    testkit::SimulationOptions options;
    options.seed = seed;
    options.nodes = nodes;
    testkit::Simulation cluster(options, counter_of, testkit::wal_storages());
    cluster.set_network(links_with(round_trip));
    cluster.start_all();
    cluster.run_for(15s + seed * 5ms);
    const NodeId first = cluster.leader();
    REQUIRE(first != NodeId{});
    const Term term = cluster.status(first).term;
    cluster.crash(first, testkit::Unsynced::kept);
    // A pre-vote and a vote, after a late message of the leader has ended the first attempt.
    REQUIRE(cluster.run_until([&cluster] { return cluster.leader() != NodeId{}; }, 3 * round_trip + 150ms));
    CHECK(cluster.status(cluster.leader()).term.value == term.value + 1);
  }
}

TEST_CASE("the leader of a large group sends little more when a third of its members are lost") {
  testkit::SimulationOptions options;
  options.nodes = kIsSlowBuild ? 18 : 45;
  options.core.heartbeat_interval = 250ms;
  options.core.election_timeout = 2s;
  options.adjust = [](NodeId /*node*/, NodeOptions& own) {
    std::vector<Peer>& voters = own.bootstrap.value().voters;
    own.bootstrap->learners.assign(voters.begin() + 5, voters.end());
    voters.resize(5);
  };
  testkit::Simulation cluster(options, counter_of, testkit::wal_storages());
  cluster.set_network(links_with(1ms));
  cluster.start_all();
  cluster.run_for(10s);
  const NodeId leader = cluster.leader();
  const auto sent_in_a_second = [&] {
    const std::uint64_t before = cluster.metrics(leader).messages_sent;
    cluster.run_for(1s);
    return cluster.metrics(leader).messages_sent - before;
  };
  const std::uint64_t usual = sent_in_a_second();
  for (std::uint64_t id = 6; id <= options.nodes; id += 3) cluster.crash({id}, testkit::Unsynced::kept);
  for (int second = 0; second < 10; ++second) CHECK(sent_in_a_second() <= 2 * usual);
}

}  // namespace libraft::test::distance
