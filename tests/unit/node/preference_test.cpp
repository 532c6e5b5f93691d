// NodeOptions::preferred_leader.
#include "filtered_transport.hpp"
#include "node_world.hpp"
#include "support/catch.hpp"

namespace libraft::test::preferring {
namespace {

auto prefer(std::uint64_t id, Duration sleep_interval = {}) {
  return [=](NodeOptions& options) {
    options.preferred_leader = NodeId{id};
    options.sleep_interval = sleep_interval;
  };
}

bool leads_within(NodeWorld& world, std::uint64_t id, Duration limit) {
  return world.run_until([&] { return world[id].leads(); }, limit);
}

}  // namespace

TEST_CASE("the preferred leader wins the first election as soon as all voters are up, also after a restart") {
  const std::uint64_t preferred = GENERATE(1U, 2U, 3U);
  NodeWorld world(3, prefer(preferred));
  for (std::uint64_t term = 1; term <= 2; ++term) {
    world.create_and_start_all();
    CHECK(leads_within(world, preferred, 200ms));
    world.pass(1s);
    CHECK(world[preferred].status().term == Term{term});
    for (std::uint64_t id = 1; id <= 3; ++id) world[id].crash();
  }
}

TEST_CASE("a preferred leader that starts first waits for the others before it campaigns") {
  NodeWorld world(3, prefer(3));
  world.create_and_start_all();
  REQUIRE(leads_within(world, 3, 200ms));
  world.pass(1s);
  for (std::uint64_t id = 1; id <= 3; ++id) world[id].crash();
  world.create_and_start(world[3]);
  world.pass(300ms);
  CHECK(world[3].status().role == Role::follower);
  for (std::uint64_t id = 1; id <= 2; ++id) world.create_and_start(world[id]);
  CHECK(leads_within(world, 3, 200ms));
}

TEST_CASE("a preferred leader asks voters that start later at once, not with its next round") {
  NodeWorld world(3, [](NodeOptions& options) {
    prefer(3)(options);
    options.core.heartbeat_interval = 1s;
    options.core.election_timeout = 4s;
  });
  for (int start = 0; start < 2; ++start) {
    world.create_and_start(world[3]);
    world.pass(100ms);
    for (std::uint64_t id = 1; id <= 2; ++id) world.create_and_start(world[id]);
    CHECK(leads_within(world, 3, 200ms));
    world.pass(3s);
    for (std::uint64_t id = 1; id <= 3; ++id) world[id].crash();
  }
}

TEST_CASE("a preferred leader that returns does not disturb the leader, and gets leadership a little later") {
  NodeWorld world(3, prefer(2, GENERATE(Duration(0s), Duration(60s))));
  world.create_and_start_all();
  world.pass(2s);
  world[2].crash();
  Member& other = world.elect();
  world.pass(20s);
  const Term term = other.status().term;
  world.create_and_start(world[2]);
  world.pass(2s);
  CHECK(other.leads());
  CHECK(leads_within(world, 2, 2s));
  CHECK(world[2].status().term.value == term.value + 1);
  CHECK(other.logger->count("handing over to node 2, the preferred leader") == 1);
}

TEST_CASE("a preferred leader that cannot keep leadership gets it ever more rarely") {
  NodeWorld world(3, prefer(1));
  world.create_and_start_all();
  std::vector<int> waits_s;
  for (int round = 0; round < 4; ++round) {
    int waited_s = 0;
    while (!leads_within(world, 1, 1s) && waited_s < 100) ++waited_s;
    waits_s.push_back(waited_s);
    world.pass(1s);
    const auto transfer = world[1].transfer(NodeId{2}, 1s);
    REQUIRE(world.run_until([&] { return transfer->is_done(); }));
  }
  CHECK(waits_s == std::vector{0, 3, 6, 12});
}

TEST_CASE("a preferred leader whose entries do not arrive is not tried by each other voter in turn") {
  bool loses_entries = false;
  NodeWorld world(3, prefer(1));
  world[1].wrap_transport = [&](std::unique_ptr<Transport> below) {
    return std::make_unique<FilteredTransport>(std::move(below), [&](const Message& message, const std::string&) {
      const auto* const append = std::get_if<AppendEntries>(&message.body);
      return !loses_entries || append == nullptr || append->entries.empty();
    });
  };
  world.create_and_start_all();
  REQUIRE(leads_within(world, 1, 1s));
  world.pass(1s);
  loses_entries = true;
  const auto transfer = world[1].transfer(NodeId{2}, 1s);
  REQUIRE(world.run_until([&] { return transfer->is_done(); }));
  REQUIRE(leads_within(world, 1, 10s));
  REQUIRE(world.run_until([&] { return world[2].leads() || world[3].leads(); }));
  CHECK_FALSE(leads_within(world, 1, 180s));
  loses_entries = false;
  CHECK(leads_within(world, 1, 20s));
}

TEST_CASE("a preferred leader that is impaired or no voter gets no leadership") {
  NodeWorld world(3, prefer(GENERATE(1U, 9U)));
  world.create_and_start_all();
  world.elect();
  world.pass(1s);
  world[1].runtime->block(Lane::apply);
  world.leader()->propose("a");
  world.pass(15s);
  const Term term = world.elect().status().term;
  world.pass(60s);
  CHECK_FALSE(world[1].leads());
  CHECK(world.elect().status().term == term);
  CHECK(world.elect().logger->count("the preferred leader") == 0);  // even a transfer that fails refuses proposals
}

}  // namespace libraft::test::preferring
