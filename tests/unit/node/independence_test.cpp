// Tests that one kind of work does not wait for another.
#include "node_world.hpp"
#include "support/catch.hpp"

#include <string>
#include <variant>
#include <vector>

namespace libraft::test {
namespace {

/// Records how many commands each Propose event has.
struct ProposeSizes final : node::CoreListener {
  void on_core_started(const base::CoreSettings&, const CoreStart&, const CoreStatus&) override {}
  void on_core_step(const node::CoreStep& step) override {
    if (const auto* propose = std::get_if<Propose>(&step.event)) sizes.push_back(propose->commands.size());
  }
  std::vector<std::size_t> sizes;
};

std::vector<std::string> propose_and_wait(NodeWorld& world, Member& leader, int count) {
  std::vector<Future<Applied>> proposals;
  for (int i = 0; i < count; ++i) {
    proposals.push_back(leader.propose("command" + std::to_string(i)));
    world.pass(10ms);
  }
  REQUIRE(world.run_until([&] { return proposals.back()->calls == 1; }));
  return leader.machine->commands;
}

}  // namespace

TEST_CASE("reads between proposals do not split the batch") {
  NodeWorld world(1);
  ProposeSizes listener;
  world[1].setup.listener = &listener;
  world[1].create();
  world[1].start();
  Member& node = world.elect();
  world.run();
  const auto writes = node.node->metrics().writes;
  std::vector<Future<Applied>> proposals;
  std::vector<Future<Applied>> queries;
  for (int i = 0; i < 4; ++i) {
    proposals.push_back(node.propose("a"));
    queries.push_back(node.query("", i % 2 == 0 ? Consistency::linearizable : Consistency::local));
  }
  world.run();
  for (const auto& proposal : proposals) CHECK(proposal->is_done());
  for (const auto& query : queries) CHECK(query->is_done());
  CHECK(listener.sizes == std::vector<std::size_t>{4});
  CHECK(node.node->metrics().writes == writes + 1);
}

TEST_CASE("old entries are read for a follower while a write is in progress") {
  NodeWorld world(3, [](NodeOptions& options) { options.core.entry_cache_bytes = 100; });
  world.create_and_start_all();
  Member& leader = world.elect();
  Member& follower = world.follower_of(leader);
  follower.crash();
  const auto commands = propose_and_wait(world, leader, 20);
  leader.runtime->block(Lane::storage);
  leader.propose("in progress");
  world.create_and_start(follower);
  CHECK(world.run_until([&] { return follower.machine->commands.size() >= commands.size(); }, 5s));
}

TEST_CASE("a snapshot is sent to a follower while the leader saves its next one") {
  NodeWorld world(3, [](NodeOptions& options) {
    options.core.trailing_entries = 0;
    options.core.trailing_entries_for_followers_max = 0;
  });
  world.create_and_start_all();
  Member& leader = world.elect();
  Member& follower = world.follower_of(leader);
  follower.crash();
  const auto commands = propose_and_wait(world, leader, 20);
  const auto first = leader.snapshot();
  REQUIRE(world.run_until([&] { return first->is_done(); }));
  leader.runtime->block(Lane::background);
  const auto last = leader.propose("last");
  REQUIRE(world.run_until([&] { return last->is_done(); }));
  const auto second = leader.snapshot();
  world.create_and_start(follower);
  CHECK(world.run_until([&] { return follower.machine->commands.size() >= commands.size(); }, 5s));
  CHECK(second->calls == 0);
}

TEST_CASE("a transfer of leadership may take as long as its timeout allows") {
  NodeWorld world(3);
  world.create_and_start_all();
  Member& leader = world.elect();
  Member& target = world.follower_of(leader);
  world.pass(100ms);
  world.network.disconnect(target.id);
  leader.propose("a");
  const auto transfer = leader.transfer(target.id, 5s);
  world.pass(2s);
  CHECK(transfer->calls == 0);
  world.network.reconnect(target.id);
  REQUIRE(world.run_until([&] { return transfer->calls == 1; }, 3s));
  CHECK(!transfer->error);
  CHECK(target.leads());
}

}  // namespace libraft::test
