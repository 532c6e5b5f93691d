// A member gets a vote, and another one leaves for it, only when its state machine works.
#include "node_world.hpp"
#include "support/catch.hpp"

#include <algorithm>

namespace libraft::test::promotion {
namespace {

using Ids = std::vector<std::uint64_t>;

/// Three voters with two commands, of which node 1 leads. Once `is_compacted`, a newcomer needs a snapshot.
struct Written {
  explicit Written(bool is_compacted)
      : world(3, [](base::NodeSettings& options) {
          options.bootstrap->attributes = {{{1}, 2}};
          options.core.trailing_entries = 0;
        }) {
    world.create_and_start_all();
    REQUIRE(world.run_until([this] { return world[1].leads(); }));
    world.pass(1s);
    REQUIRE((commits("a") && commits("b")));
    if (!is_compacted) return;
    for (const std::uint64_t id : {1u, 2u, 3u}) world[id].snapshot();
    world.pass(200ms);
    REQUIRE(world[1].status().log_start != LogId{});
  }

  bool commits(const std::string& command) {
    const auto write = world.leader()->propose(command);
    world.pass(200ms);
    return write->is_done();
  }
  /// Empty during joint consensus.
  Ids voters() {
    const Configuration members = world.leader()->status().configuration;
    Ids ids;
    for (const Peer& voter : members.voters) ids.push_back(voter.id.value);
    std::ranges::sort(ids);
    return members.outgoing_voters.empty() ? ids : Ids{};
  }
  bool comes_to_have(const Ids& wanted, Duration limit = 2s) {
    return world.run_until([&] { return voters() == wanted; }, limit);
  }
  /// The node returns with an empty disk, and its state machine hangs.
  void wipe(Member& member) {
    member.crash();
    member.lose_disk();
    member.options.cluster_exists = true;
    start_hung(member);
  }
  void start_hung(Member& member) {
    world.network.disconnect(member.id);
    world.create_and_start(member);
    world.run();
    member.runtime->block(Lane::apply);
    world.network.reconnect(member.id);
  }

  NodeWorld world;
};

}  // namespace

TEST_CASE("a learner gets no vote while it restores or applies, however long that takes, and writes go on") {
  Written cluster(GENERATE(false, true));
  NodeWorld& world = cluster.world;
  Member& slow = world.start_newcomer(4);
  slow.runtime->block(Lane::apply);
  const auto change = world[1].change({4}, {.timeout = 1h});
  for (int i = 0; i < 20; ++i) {
    REQUIRE(cluster.commits("c"));
    world.pass(4s);
  }
  CHECK(slow.status().log_last == world[1].status().log_last);
  CHECK(cluster.voters() == Ids{1, 2, 3});
  slow.runtime->block(Lane::apply, false);
  REQUIRE(world.run_until([&] { return change->is_done() && slow.leads(); }, 2s));
  CHECK(slow.machine->commands.size() == 22);
}

TEST_CASE("no voter leaves for a learner whose state machine fails") {
  const bool is_compacted = GENERATE(false, true);
  Written cluster(is_compacted);
  NodeWorld& world = cluster.world;
  for (const std::uint64_t id : {4u, 5u}) {
    ListMachine::State& machine = *world.start_newcomer(id).machine;
    machine.restore_error = std::make_error_code(std::errc::not_enough_memory);
    machine.throws_on_apply = !is_compacted;
  }
  const auto change = world[1].change({1, 4, 5});
  world.pass(20s);
  CHECK(world[4].status().state == NodeState::failed);
  CHECK(change->calls == 0);
  CHECK(cluster.voters() == Ids{1, 2, 3});
  CHECK(cluster.commits("c"));
}

TEST_CASE("neither a new leader nor a restart gives a vote to a learner that has not applied its log") {
  Written cluster(GENERATE(false, true));
  NodeWorld& world = cluster.world;
  Member& slow = world.start_newcomer(4);
  slow.runtime->block(Lane::apply);
  world[1].change({1, 2, 4});
  world.pass(100ms);
  if (GENERATE(false, true)) {
    slow.crash();
    cluster.start_hung(slow);
  }
  world[1].crash();
  world.elect();
  world.pass(3s);
  CHECK(cluster.voters() == Ids{1, 2, 3});
  slow.runtime->block(Lane::apply, false);
  CHECK(cluster.comes_to_have({1, 2, 4}));
}

TEST_CASE("a late reply from before a snapshot does not end the wait for its restore") {
  Written cluster(true);
  NodeWorld& world = cluster.world;
  std::optional<Message> first;
  bool has_installed = false;
  world.network.drop_if([&](const Message& message) {
    if (message.route.from != NodeId{4}) return false;
    const auto* const reply = std::get_if<InstallSnapshotReply>(&message.body);
    if (!first && std::holds_alternative<AppendEntriesReply>(message.body)) first = message;
    return std::exchange(has_installed, has_installed || (reply != nullptr && reply->installed));
  });
  Member& slow = world.start_newcomer(4);
  slow.crash();
  Transport* link = nullptr;
  slow.wrap_transport = [&link](std::unique_ptr<Transport> transport) {
    link = transport.get();
    return transport;
  };
  cluster.start_hung(slow);
  world.network.disconnect(NodeId{4});
  world[1].change({1, 2, 4});
  world.pass(100ms);
  world[1].snapshot();  // so that no entry follows it
  world.pass(100ms);
  world.network.reconnect(NodeId{4});
  REQUIRE(world.run_until([&] { return has_installed; }));
  REQUIRE(first);
  world.network.drop_if({});
  link->send({&first.value(), 1});
  world.pass(100ms);
  CHECK(cluster.voters() == Ids{1, 2, 3});
}

TEST_CASE("the new disk of a voter counts only when its state machine has caught up") {
  Written cluster(GENERATE(false, true));
  NodeWorld& world = cluster.world;
  const auto counts = [&] {
    const std::vector<Peer> voters = world[1].status().configuration.voters;
    return std::ranges::contains(voters, world[3].status().identity.incarnation, &Peer::incarnation);
  };
  cluster.wipe(world[3]);
  world.pass(5s);
  CHECK(world[3].status().log_last == world[1].status().log_last);
  CHECK_FALSE(counts());
  world[3].runtime->block(Lane::apply, false);
  CHECK(world.run_until(counts, 2s));
}

TEST_CASE("a cluster does not shrink to a voter that is still restoring") {
  Written cluster(false);
  NodeWorld& world = cluster.world;
  world[3].crash();
  world.pass(2s);
  REQUIRE(cluster.commits("c"));
  world[1].snapshot();
  world.pass(200ms);
  cluster.start_hung(world[3]);
  REQUIRE(world.run_until([&] { return world[3].status().log_start != LogId{}; }));
  world[1].change({3});
  world.pass(2s);
  CHECK(cluster.voters() == Ids{1, 2, 3});
  world[3].runtime->block(Lane::apply, false);
  CHECK(world.run_until([&] { return world[3].leads() && cluster.voters() == Ids{3}; }));
}

TEST_CASE("a learner with a small state gets its vote without waiting for a heartbeat") {
  Written cluster(GENERATE(false, true));
  cluster.world.start_newcomer(4);
  cluster.world[1].change({1, 2, 4});
  CHECK(cluster.comes_to_have({1, 2, 4}, cluster.world[1].options.core.heartbeat_interval / 4));
}

TEST_CASE("a learner that lags gets its vote only if the state machine of the leader lags too") {
  Written cluster(false);
  NodeWorld& world = cluster.world;
  Member& learner = world.start_newcomer(4);
  // The change waits for a second learner, while the first one applies the goal.
  world[1].change({1, 2, 3, 4, 5});
  world.pass(300ms);
  learner.runtime->block(Lane::apply);
  REQUIRE(cluster.commits("c"));
  world.pass(1s);
  world.start_newcomer(5);
  world.pass(1s);
  CHECK(cluster.voters() == Ids{1, 2, 3});
  world[1].runtime->block(Lane::apply);
  world[1].propose("d");
  CHECK(cluster.comes_to_have({1, 2, 3, 4, 5}));
}

}  // namespace libraft::test::promotion
