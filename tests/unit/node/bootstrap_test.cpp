// The first election of a cluster, and the growth after it: no minority of lost disks bootstraps a second one.
#include "node_world.hpp"
#include "support/catch.hpp"

#include <libraft/error.hpp>

#include <cstdint>
#include <vector>

namespace libraft::test {
namespace {

std::error_code result_of_change(NodeWorld& world, const std::vector<std::uint64_t>& voters) {
  const auto change = world.elect().change(voters);
  REQUIRE(world.run_until([&] { return change->calls == 1; }));
  return change->error;
}

void restart_with_cluster_exists(NodeWorld& world, Member& member) {
  member.crash();
  member.options.cluster_exists = true;
  world.create_and_start(member);
  world.pass(5s);
}

}  // namespace

TEST_CASE("empty nodes wait for the last first voter, and name it") {
  NodeWorld world(3);
  world.create_and_start(world[1]);
  world.create_and_start(world[2]);
  world.pass(20s);
  CHECK(world.leader() == nullptr);
  for (const std::uint64_t id : {1u, 2u}) {
    CHECK(world[id].status().abstention.ends_with("It waits for node 3"));
    CHECK(world[id].logger->count("It waits for node 3") == 1);
  }
  world.create_and_start(world[3]);
  CHECK(world.elect().status().abstention.empty());
}

TEST_CASE("a majority of empty nodes bootstraps no cluster, whether the survivor is down or answers") {
  NodeWorld world(3);
  world.create_and_start_all();
  world.elect().propose("old");
  world.pass(1s);
  for (std::uint64_t id = 1; id <= 3; ++id) world[id].crash();
  for (const std::uint64_t id : {1u, 2u}) {
    world[id].lose_disk();
    world.create_and_start(world[id]);
  }
  world.pass(20s);
  CHECK(world.leader() == nullptr);
  world.create_and_start(world[3]);
  world.pass(20s);
  CHECK(world.leader() == nullptr);
  CHECK(mentions(world[1].status().abstention, "exists already"));
}

TEST_CASE("empty nodes name a first voter that is told that the cluster exists") {
  NodeWorld world(3);
  world[3].options.cluster_exists = true;
  world.create_and_start_all();
  world.pass(20s);
  CHECK(world.leader() == nullptr);
  CHECK(world[1].status().abstention.ends_with("It waits for node 3"));
}

TEST_CASE("the only first voter becomes a minority only when it is told that the cluster exists") {
  NodeWorld world(1);
  world.create_and_start_all();
  world.start_newcomer(2);
  world.start_newcomer(3);
  CHECK(result_of_change(world, {1, 2, 3}) == errc::unsafe_growth);
  CHECK(world[1].logger->count("does not grow to 3 voters") == 1);
  CHECK(world[1].status().configuration.learners.empty());
  restart_with_cluster_exists(world, world[1]);
  CHECK_FALSE(result_of_change(world, {1, 2, 3}));
}

TEST_CASE("a leader that has joined later refuses the growth too, from the moment of its election") {
  NodeWorld world(1);
  world.create_and_start_all();
  world.start_newcomer(2);
  world.start_newcomer(3);
  REQUIRE_FALSE(result_of_change(world, {1, 2}));
  world[1].transfer(NodeId{2}, 1s);
  REQUIRE(world.run_until([&] { return world[2].leads(); }));
  const auto change = world[2].change({1, 2, 3});
  REQUIRE(world.run_until([&] { return change->calls == 1; }));
  CHECK(change->error == errc::unsafe_growth);
  restart_with_cluster_exists(world, world[1]);
  CHECK_FALSE(result_of_change(world, {1, 2, 3}));
}

TEST_CASE("a node that asks to join learns why the cluster does not grow, and is added after the step") {
  NodeWorld world(1);
  world.create_and_start_all();
  world.start_newcomer(2);
  REQUIRE_FALSE(result_of_change(world, {1, 2}));
  base::NodeSettings options = world[2].options;
  options.join = Joining{{NodeId{1}, "one"}, "three"};
  Member& joiner = world.add(NodeId{3}, options);
  world.create_and_start(joiner);
  world.pass(10s);
  CHECK(joiner.logger->count("Restart them with NodeOptions::cluster_exists") == 1);
  CHECK(world[1].status().configuration.voters.size() == 2);
  restart_with_cluster_exists(world, world[1]);
  CHECK(world.run_until([&] { return joiner.status().configuration.voters.size() == 3; }));
}

}  // namespace libraft::test
