// Members that move, and wrong addresses.
#include "simulation/simulated_network.hpp"
#include "support/catch.hpp"
#include "support/counter.hpp"
#include "support/slow_build.hpp"

#include <libraft/error.hpp>
#include <libraft/testkit/simulate.hpp>
#include <libraft/testkit/simulation.hpp>

#include <chrono>
#include <memory>
#include <string>
#include <system_error>

namespace libraft::test {
namespace {

using namespace std::chrono_literals;

/// A leader and two followers.
struct ThreeVoters {
  ThreeVoters() {
    nodes.start_all();
    nodes.run_for(5s);
    leader = nodes.leader();
    REQUIRE(leader != NodeId{});
    term = nodes.status(leader).term;
    mover = {leader.value % 3 + 1};
    other = {mover.value % 3 + 1};
  }
  /// Asks the leader to give `mover` this address, and returns the result.
  std::error_code ask_for(const std::string& address) {
    Membership goal{nodes.status(leader).configuration.voters, {}};
    for (Peer& voter : goal.voters) {
      if (voter.id == mover) voter.address = address;
    }
    result = errc::timeout;
    nodes.change_membership(leader, goal, {}, [this](std::error_code error) { result = error; });
    nodes.run_for(20s);
    return result;
  }
  [[nodiscard]] bool has_first_leader() const { return nodes.leader() == leader && nodes.status(leader).term == term; }

  std::error_code result;
  testkit::Simulation nodes{{}, [](NodeId) { return std::make_unique<Counter>(); }, testkit::wal_storages()};
  NodeId leader;
  NodeId mover;
  NodeId other;
  Term term;
};

}  // namespace

TEST_CASE_METHOD(ThreeVoters, "a follower without a link to the leader serves through the third voter") {
  nodes.cut(leader, mover, true);
  nodes.cut(mover, leader, true);
  nodes.run_for(10s);
  result = errc::timeout;
  nodes.submit(mover, Bytes("up"), {}, [this](std::error_code error, const Applied&) { result = error; });
  nodes.run_for(1s);
  CHECK(!result);
  CHECK(has_first_leader());
}

// A detour would end the search for the right one.
TEST_CASE_METHOD(ThreeVoters, "a member that may be at either of two addresses gets no detour") {
  network_of(nodes).set_place(mover, "elsewhere");
  REQUIRE(!ask_for("elsewhere"));
  nodes.cut(leader, mover, true);
  nodes.cut(mover, leader, true);
  nodes.run_for(10s);
  CHECK(has_first_leader());
  for (const PeerProgress& follower : nodes.status(leader).progress)
    CHECK(follower.is_active == (follower.id == other));
}

TEST_CASE("each change of addresses strikes, and the cluster survives it") {
  testkit::Service service;
  service.machine = [] { return std::make_unique<Counter>(); };
  service.command = [](testkit::Random&, std::uint64_t number) { return Bytes("count " + std::to_string(number)); };
  testkit::SimulateOptions options;
  options.seeds = kIsSlowBuild ? 1 : 6;
  options.jobs = 1;
  options.nodes = 5;
  options.seconds = 1;
  options.faults = {"members.address"};
  const testkit::SimulateReport report = simulate(service, options);
  INFO(to_text(report) << counts_of(report));
  CHECK(report.violations.empty());
  CHECK(report.faults.contains("members.address"));
  for (const std::string effect : {"members.wrong_address", "members.alias", "members.move", "members.move_all",
                                   "members.copy", "members.absent_joiner", "network.wrong_address"}) {
    CAPTURE(effect);
    CHECK(report.effects.contains(effect));
  }
}

// The options of the leader still have the first address of the follower.
TEST_CASE("a leader that refuses a wrong address keeps the stored one of a member that has moved") {
  ThreeVoters cluster;
  network_of(cluster.nodes).set_place(cluster.mover, "elsewhere");
  REQUIRE(!cluster.ask_for("elsewhere"));
  cluster.nodes.crash(cluster.other);
  CHECK(cluster.ask_for("nowhere") == errc::no_majority);
  CHECK(cluster.has_first_leader());
}

TEST_CASE("a leader tries the address of a voter that has only just returned") {
  const std::string address = GENERATE("nowhere", "elsewhere");
  ThreeVoters cluster;
  cluster.nodes.crash(cluster.mover);
  cluster.nodes.run_for(5s);
  const bool is_right = address == "elsewhere";
  network_of(cluster.nodes).set_place(cluster.mover, is_right ? address : "node-");
  cluster.nodes.start(cluster.mover);
  cluster.nodes.crash(cluster.other);
  CHECK(cluster.ask_for(address) == (is_right ? std::error_code() : errc::no_majority));
  CHECK(cluster.has_first_leader());
}

}  // namespace libraft::test
