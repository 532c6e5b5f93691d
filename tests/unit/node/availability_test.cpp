// Availability: the one view of a member, and what priorities, transfers and changes of members make of it.
#include "node_world.hpp"
#include "support/catch.hpp"

#include <algorithm>

namespace libraft::test::availability {
namespace {

/// Three voters, of which node 1 leads.
struct LedByFirst {
  explicit LedByFirst(const std::function<void(base::NodeSettings&)>& adjust = {})
      : world(3, [&adjust](base::NodeSettings& options) {
          options.bootstrap->attributes = {{{1}, 2}};
          if (adjust) adjust(options);
        }) {
    world.create_and_start_all();
    REQUIRE(comes_to_lead(1, 10s));
    world.pass(1s);
    REQUIRE(may_fail(world[1].status()) == 1);
  }

  bool comes_to_lead(std::uint64_t id, Duration limit) {
    return world.run_until([&] { return world[id].leads(); }, limit);
  }
  PeerProgress view_of(std::uint64_t id) {
    const std::vector<PeerProgress> all = world.leader()->status().progress;
    return *std::find_if(all.begin(), all.end(), [id](const PeerProgress& each) { return each.id == NodeId{id}; });
  }
  bool commits(const std::string& command) {
    const auto write = world.leader()->propose(command);
    world.pass(200ms);
    return write->is_done();
  }
  void cut_link_to(std::uint64_t id) {
    world.network.drop_if([id](const Message& message) {
      const auto ends = std::minmax(message.route.from.value, message.route.to.value);
      return ends.first == 1 && ends.second == id;
    });
  }
  void set_priority(std::uint64_t id, std::uint32_t priority) {
    auto [done, outcome] = make_plain_request();
    world.leader()->node->update_member({{id}, priority}, 5s, std::move(done));
    REQUIRE(world.run_until([&result = *outcome] { return result.is_done(); }));
  }

  NodeWorld world;
};

}  // namespace

TEST_CASE("a relayed voter does not count as independent, and its relay cannot be removed") {
  LedByFirst cluster;
  NodeWorld& world = cluster.world;
  cluster.cut_link_to(3);
  world.pass(5s);
  CHECK(cluster.view_of(3).availability == Availability::relayed);
  CHECK(cluster.view_of(3).relayed_by == NodeId{2});
  CHECK(may_fail(world[1].status()) == 0);
  const auto removal = world[1].change({1, 3});
  world.pass(1s);
  CHECK(removal->error == errc::no_majority);
  CHECK(cluster.commits("a"));

  world.network.drop_if([](const Message&) { return false; });
  world.pass(5s);
  CHECK(cluster.view_of(3).relayed_by == NodeId{});
  CHECK(may_fail(world[1].status()) == 1);
}

TEST_CASE("a change of members does not make the cluster depend on an impaired voter") {
  LedByFirst cluster;
  cluster.world[3].runtime->block(Lane::storage);
  REQUIRE(cluster.commits("a"));
  cluster.world.pass(6s);
  REQUIRE(cluster.view_of(3).availability == Availability::impaired);
  const auto harmful = cluster.world[1].change({1, 3});
  const auto helpful = cluster.world[1].change({1, 2});
  cluster.world.pass(1s);
  CHECK(harmful->error == errc::no_majority);
  CHECK(helpful->is_done());
}

TEST_CASE("an empty node catches up through a relay, with or without a list of members") {
  const bool has_list = GENERATE(false, true);
  LedByFirst cluster;
  NodeWorld& world = cluster.world;
  REQUIRE(cluster.commits("a"));
  world[3].crash();
  world[3].lose_disk();
  world[3].options.cluster_exists = GENERATE(false, true);
  if (!has_list) world[3].options.bootstrap.reset();
  cluster.cut_link_to(3);
  world.create_and_start(world[3]);
  world.pass(15s);
  CHECK(world[3].machine->commands == std::vector<std::string>{"a"});
  CHECK(cluster.view_of(3).availability == Availability::relayed);
}

TEST_CASE("a follower relays over a link that has healed since it last used a detour around it") {
  LedByFirst cluster;
  cluster.cut_link_to(3);
  cluster.world.pass(5s);
  REQUIRE(cluster.view_of(3).relayed_by == NodeId{2});
  cluster.set_priority(2, 3);
  REQUIRE(cluster.comes_to_lead(2, 10s));
  cluster.world.pass(5s);
  cluster.world.network.drop_if(
      [](const Message& message) { return message.route.from.value + message.route.to.value == 5; });
  Member& empty = cluster.world[3];
  empty.crash();
  empty.lose_disk();
  empty.options.bootstrap.reset();
  cluster.world.create_and_start(empty);
  cluster.world.pass(15s);
  CHECK(empty.status().applied == cluster.world[2].status().applied);
  CHECK(cluster.view_of(3).relayed_by == NodeId{1});
}

TEST_CASE("a follower that catches up through a relay has only two small messages in flight") {
  LedByFirst cluster;
  NodeWorld& world = cluster.world;
  cluster.cut_link_to(3);
  world.pass(5s);
  world[3].runtime->block(Lane::storage);
  const LogIndex before = world[1].status().log_last.index;
  for (int i = 0; i < 20; ++i) world[1].propose(std::string(100u << 10, 'x'));
  world.pass(500ms);
  CHECK(world[1].status().commit.value == before.value + 20);
  CHECK(cluster.view_of(3).next.value - next(before).value <= 4);
  world[3].runtime->block(Lane::storage, false);
  world.pass(1s);
  CHECK(world[3].machine->commands.size() == 20);
}

TEST_CASE("the highest priority gets leadership only when it has applied its log") {
  LedByFirst cluster([](NodeOptions& options) { options.apply_stall_max = Duration::max(); });
  NodeWorld& world = cluster.world;
  REQUIRE(cluster.commits("a"));
  world[1].crash();
  Member& other = world.elect();
  const Term term = other.status().term;
  world.network.disconnect(NodeId{1});
  world.create_and_start(world[1]);
  world.run();
  world[1].runtime->block(Lane::apply);
  world.network.reconnect(NodeId{1});
  for (int i = 0; i < 50; ++i) REQUIRE(cluster.commits("b"));
  CHECK(cluster.view_of(1).availability == Availability::applying);
  CHECK((other.leads() && other.status().term == term));
  world[1].runtime->block(Lane::apply, false);
  CHECK(cluster.comes_to_lead(1, 1s));
}

TEST_CASE("the target of a transfer takes over when it has applied the log, and not after the leader has given up") {
  const bool is_in_time = GENERATE(false, true);
  LedByFirst cluster;
  NodeWorld& world = cluster.world;
  world[2].runtime->block(Lane::apply);
  REQUIRE(cluster.commits("a"));
  const auto transfer = world[1].transfer(NodeId{2}, 1s);
  world.pass(is_in_time ? 550ms : 1050ms);
  CHECK(world[1].leads());
  if (!is_in_time) world[1].propose("b");
  world.run();
  world[2].runtime->block(Lane::apply, false);
  world.run();
  CHECK(world[2].leads() == is_in_time);
  CHECK(transfer->error == (is_in_time ? std::error_code() : errc::transfer_failed));
}

TEST_CASE("the target of a transfer also applies the entries that were in flight, and learns their commit at once") {
  LedByFirst cluster;
  NodeWorld& world = cluster.world;
  world[2].runtime->block(Lane::apply);
  world[1].propose("in flight");
  world[1].transfer(NodeId{2}, 1s);
  world.run();  // no time passes
  CHECK(world[1].leads());
  world[2].runtime->block(Lane::apply, false);
  world.run();
  CHECK(world[2].leads());
}

TEST_CASE("the target of a transfer waits only briefly for entries that its leader cannot commit") {
  LedByFirst cluster;
  NodeWorld& world = cluster.world;
  cluster.cut_link_to(3);
  world[1].runtime->block(Lane::storage);
  world[1].propose("only on the disk of 2");
  world[1].transfer(NodeId{2}, 1s);
  world.pass(200ms);
  CHECK(world[1].leads());
  CHECK(cluster.comes_to_lead(2, 250ms));
}

TEST_CASE("a change of its timeouts does not end the wait of a transfer's target before the next request") {
  LedByFirst cluster;
  NodeWorld& world = cluster.world;
  cluster.cut_link_to(3);
  world[1].runtime->block(Lane::storage);
  world[1].propose("only on the disk of 2");
  world[1].transfer(NodeId{2}, 1s);
  world.pass(220ms);  // for two requests, both within a quarter of the old election timeout
  world[2].node->set_options({.election_timeout = 300ms, .heartbeat_interval = 30ms},
                             make_request<std::string>().first);
  world.pass(1ms);
  CHECK(world[1].leads());
  CHECK(cluster.comes_to_lead(2, 250ms));
}

TEST_CASE("a leader repeats its request to take over as often as the target expects") {
  LedByFirst cluster;
  NodeWorld& world = cluster.world;
  for (const std::uint64_t id : {3U, 1U}) {
    world[id].node->set_options({.election_timeout = 10s, .heartbeat_interval = 3s}, make_request<std::string>().first);
    world.pass(1s);
  }
  world[2].runtime->block(Lane::apply);
  REQUIRE(cluster.commits("a"));
  world[1].transfer(NodeId{2}, 8s);
  world.pass(500ms);
  world[2].runtime->block(Lane::apply, false);
  CHECK(cluster.comes_to_lead(2, 250ms));
}

TEST_CASE("a leader that is stopping does not get its leadership back") {
  LedByFirst cluster;
  NodeWorld& world = cluster.world;
  world[1].wait_applied(LogIndex{1000}, 1h);
  StopOptions slowly;
  slowly.drain_timeout = 20s;
  world[1].stop(slowly);
  world.pass(1s);
  const Term term = world.leader()->status().term;
  world.pass(15s);
  CHECK(world.leader()->status().term == term);
  CHECK(cluster.view_of(1).availability == Availability::stopping);
  CHECK(may_fail(world.leader()->status()) == 0);
}

TEST_CASE("priorities hold while a change of members waits for a node that never starts") {
  LedByFirst cluster;
  cluster.world[1].change({1, 2, 3, 4});
  cluster.world.pass(1s);
  cluster.set_priority(3, 9);
  CHECK(cluster.comes_to_lead(3, 1s));
  CHECK(cluster.world[3].status().configuration.goal);
}

TEST_CASE("a follower that restarts with shorter timers keeps serving, and its leader warns once") {
  LedByFirst cluster;
  NodeWorld& world = cluster.world;
  for (const std::uint64_t id : {3U, 2U, 1U}) {
    world[id].node->set_options({.election_timeout = 10s, .heartbeat_interval = 3s}, make_request<std::string>().first);
    world.pass(1s);
  }
  world[3].crash();
  world.create_and_start(world[3]);
  world.pass(4s);
  for (int i = 0; i < 30; ++i) {
    world.pass(700ms);
    REQUIRE(world[3].status().leader == NodeId{1});
  }
  CHECK(world[1].logger->count("but its leader has") == 2);
  CHECK(world[1].logger->count("node 3 has election_timeout = 1000 ms, but its leader has 10000 ms") == 1);
  CHECK(world[1].logger->count("node 3 has heartbeat_interval = 100 ms, but its leader has 3000 ms") == 1);
}

TEST_CASE("a follower that does not sleep keeps its group awake") {
  LedByFirst cluster([](NodeOptions& options) { options.sleep_interval = 60s; });
  NodeWorld& world = cluster.world;
  REQUIRE(world[1].status().is_asleep);
  world[3].crash();
  world[3].options.sleep_interval = {};
  world.create_and_start(world[3]);
  world.pass(3s);
  for (int i = 0; i < 30; ++i) {
    world.pass(300ms);
    REQUIRE(world[3].status().leader == NodeId{1});
  }
  CHECK_FALSE(world[1].status().is_asleep);
}

}  // namespace libraft::test::availability
