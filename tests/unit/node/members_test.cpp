// The addresses of members, and the log lines about members that do not answer.
#include "node_world.hpp"
#include "support/catch.hpp"

#include <fmt/format.h>

#include <string>

namespace libraft::test {
namespace {

/// Three nodes at "old-1", "old-2" and "old-3".
NodeWorld world_with_addresses() {
  return NodeWorld(3, [](NodeOptions& options) {
    for (Peer& peer : options.bootstrap->voters) peer.address = "old-" + std::to_string(peer.id.value);
  });
}

}  // namespace

TEST_CASE("a leader logs once that a follower does not answer, and once that it answers again") {
  NodeWorld world = world_with_addresses();
  world.create_and_start_all();
  Member& leader = world.elect();
  Member& follower = world.follower_of(leader);
  world.pass(10s);
  CHECK(leader.logger->count("answer") == 0);
  const std::string id = std::to_string(follower.id.value);
  follower.crash();
  world.pass(10s);
  CHECK(leader.logger->count("node " + id + " at old-" + id + " has not answered for 3 s") == 1);
  world.create_and_start(follower);
  world.pass(10s);
  CHECK(leader.logger->count("node " + id + " answers again") == 1);
  CHECK(leader.logger->count("answer") == 2);
}

TEST_CASE("a node that finds no leader logs the members that do not answer") {
  NodeWorld world = world_with_addresses();
  world.create_and_start(world[1]);
  world.pass(20s);
  CHECK(world[1].status().role == Role::pre_candidate);
  CHECK(world[1].logger->count("node 2 at old-2 has not answered") == 1);
  CHECK(world[1].logger->count("node 3 at old-3 has not answered") == 1);
}

TEST_CASE("each node keeps the addresses that it was given, also while its peers do not answer") {
  NodeWorld world(3);
  for (const std::uint64_t id : {1u, 2u, 3u}) {
    for (Peer& peer : world[id].options.bootstrap->voters) peer.address = fmt::format("{}-to-{}", id, peer.id.value);
  }
  world.create_and_start_all();
  Member& node = world.follower_of(world.elect());
  world.pass(1s);
  const auto saved = node.snapshot();
  REQUIRE(world.run_until([&] { return saved->is_done(); }));
  for (const std::uint64_t id : {1u, 2u, 3u}) world[id].crash();
  world.create_and_start(node);
  world.pass(20s);
  std::vector<Peer> given = node.options.bootstrap->voters;
  std::erase_if(given, [&](const Peer& peer) { return peer.id == node.id; });
  CHECK(node.status().moved == given);
  CHECK(node.logger->count("trying node") == 0);
  // Users build the next configuration from this one, so it keeps the stored addresses.
  CHECK(node.status().configuration.voters.at(0).address != node.options.bootstrap->voters.at(0).address);
}

TEST_CASE("a member that a change has moved is looked for at its stored address, and then at the given one") {
  NodeWorld world = world_with_addresses();
  world.create_and_start_all();
  Member& leader = world.elect();
  Membership goal{leader.options.bootstrap->voters, {}};
  goal.voters.at(1).address = "new-2";
  auto [done, changed] = make_plain_request();
  leader.node->change_membership(goal, {}, std::move(done));
  world.pass(1s);
  REQUIRE(changed->is_done());
  const auto saved = world[1].snapshot();
  REQUIRE(world.run_until([&] { return saved->is_done(); }));
  CHECK(world[1].status().moved.empty());

  for (const std::uint64_t id : {1u, 2u, 3u}) world[id].crash();
  world.create_and_start(world[1]);
  world.run();
  CHECK(world[1].status().moved.empty());
  CHECK(world.run_until([&] { return world[1].logger->count("trying node 2 at new-2") > 0; }));
  CHECK(world.run_until([&] { return world[1].logger->count("trying node 2 at old-2") > 0; }));
  CHECK(world[1].logger->count("trying node 3") == 0);
}

TEST_CASE("a node tries the address that the placement gives it in turns with the stored one") {
  NodeWorld world = world_with_addresses();
  world.create_and_start_all();
  world.elect();
  world[2].crash();
  world[3].crash();
  world[1].node->give_address({{2}, "new-2"});
  world.run();
  CHECK(world[1].status().moved == std::vector<Peer>{{{2}, "new-2"}});
  CHECK(world.run_until([&] { return world[1].logger->count("trying node 2 at old-2") > 0; }));
  CHECK(world.run_until([&] { return world[1].logger->count("trying node 2 at new-2") > 0; }));
}

}  // namespace libraft::test
