// RaftNode::set_options.
#include "node_world.hpp"
#include "support/catch.hpp"

namespace libraft::test::live_options {
namespace {

/// Returns the reason of a refusal.
std::string set_on(NodeWorld& world, Member& member, const LiveOptions& change) {
  auto [done, outcome] = make_request<std::string>();
  member.node->set_options(change, std::move(done));
  world.run();
  REQUIRE(outcome->calls == 1);
  CHECK(outcome->error == (outcome->value.empty() ? std::error_code() : errc::invalid_options));
  return outcome->value;
}

}  // namespace

TEST_CASE("a change of options is validated as a whole, and the status shows the values in force until a restart") {
  NodeWorld world(1);
  world.create_and_start_all();
  Member& node = world.elect();
  const LiveOptions first = node.status().options;
  CHECK(first == LiveOptions{1s, 100ms, 0, 64u << 20, 4, 10000, 256u << 20, 0, 2u << 20});
  CHECK(set_on(world, node, {.heartbeat_interval = 2s, .trailing_entries = 5}).starts_with("election_timeout must"));
  CHECK(node.status().options == first);
  CHECK(set_on(world, node, {.election_timeout = 9s, .heartbeat_interval = 2s, .trailing_entries = 5}).empty());
  CHECK(node.status().options == LiveOptions{9s, 2s, 0, 64u << 20, 4, 5, 256u << 20, 0, 2u << 20});
  node.crash();
  world.create_and_start(node);
  CHECK(node.status().options == first);
}

TEST_CASE("lower triggers of snapshots apply to the entries that the log already has") {
  NodeWorld world(
      1, [sleep = GENERATE(Duration(0s), Duration(60s))](NodeOptions& options) { options.sleep_interval = sleep; });
  world.create_and_start_all();
  Member& node = world.elect();
  for (int i = 0; i < 20; ++i) node.propose("x");
  world.pass(2s);
  CHECK(set_on(world, node, {.snapshot_after_entries = 10, .trailing_entries = 3}).empty());
  const Status status = node.status();
  CHECK(status.snapshot == status.log_last);
  CHECK(status.log_start.index.value == status.log_last.index.value - 3);
}

TEST_CASE("timeouts can fall and rise by much without an election, and the next failover uses them") {
  NodeWorld world(5, [](NodeOptions& options) {
    options.core.election_timeout = 20s;
    options.core.heartbeat_interval = 5s;
  });
  world.create_and_start_all();
  world.pass(45s);
  Member& leader = world.elect();
  const Term term = leader.status().term;
  for (const Duration timeout : {Duration(200ms), Duration(30s), Duration(300ms)}) {
    world.pass(4s);
    const LiveOptions change{timeout, timeout / 5};
    CHECK(set_on(world, leader, change).empty());
    for (std::uint64_t id = 1; id <= 5; ++id) CHECK(set_on(world, world[id], change).empty());
    world.pass(3s);
    CHECK((leader.leads() && leader.status().term == term));
  }
  world.network.drop_if([id = leader.id](const Message& message) { return message.route.from == id; });
  CHECK(world.run_until([&] { return world.leader() != nullptr && world.leader() != &leader; }, 2s));
}

TEST_CASE("a snapshot that is being sent slowly speeds up when the limit ends") {
  NodeWorld world(1, [](base::NodeSettings& options) {
    options.core.snapshot_bytes_per_second_max = 1;
    options.snapshot_chunk_bytes = 100;
    options.core.trailing_entries = 0;
  });
  world.create_and_start_all();
  Member& leader = world.elect();
  leader.propose(std::string(1000, 'x'));
  world.pass(1s);
  leader.snapshot();
  world.pass(1s);
  Member& newcomer = world.start_newcomer(2);
  leader.change({1, 2});
  world.pass(5s);
  REQUIRE(newcomer.machine->commands.empty());
  CHECK(set_on(world, leader, {.snapshot_bytes_per_second_max = 0}).empty());
  world.pass(100ms);
  CHECK(newcomer.machine->commands.size() == 1);
}

}  // namespace libraft::test::live_options
