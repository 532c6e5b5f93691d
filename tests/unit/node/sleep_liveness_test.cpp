// Situations in which a group that sleeps could stay without a leader, or a member without news, until the sleep ends.
#include "node_world.hpp"
#include "support/catch.hpp"

#include <cstdint>
#include <utility>
#include <variant>

namespace libraft::test::sleep_liveness {
namespace {

/// Three nodes that have elected a leader and sleep for much longer than a test waits.
struct LongSleep {
  LongSleep() {
    world.create_and_start_all();
    leader = &world.elect();
    world.pass(4s);  // beyond the first comparison
    REQUIRE(leader->status().is_asleep);
    term = leader->status().term;
  }

  NodeWorld world{3, [](base::NodeSettings& options) {
                    options.sleep_interval = 1h;
                    options.in_flight_messages_max = 2;
                  }};
  Member* leader = nullptr;
  Term term;
};

}  // namespace

TEST_CASE_METHOD(LongSleep, "a group that has lost its leader in a long partition elects one as soon as it ends") {
  for (std::uint64_t id = 1; id <= 3; ++id) world.network.disconnect(NodeId{id});
  leader->propose("a");  // wakes only the leader, which steps down; nothing tells the followers
  world.pass(60s);
  REQUIRE(world.leader() == nullptr);
  REQUIRE(world.follower_of(*leader).status().is_asleep);
  world.network.reconnect_all();
  CHECK(world.run_until([&] { return world.leader() != nullptr; }, 5s));
}

TEST_CASE_METHOD(LongSleep, "a member that restarts with the whole log learns the leader of a group that sleeps") {
  Member& member = world.follower_of(*leader);
  member.crash();
  world.pass(10s);
  REQUIRE(leader->status().is_asleep);
  world.create_and_start(member);
  CHECK(world.run_until([&] { return member.status().leader == leader->id; }, 500ms));
  CHECK(leader->status().term == term);
}

TEST_CASE_METHOD(LongSleep, "a leader that has missed the election of its successor learns of it with a request") {
  Member& former = *leader;
  world.network.disconnect(former.id);
  world.follower_of(former).submit("a");
  world.pass(10s);
  Member& successor = world.elect();
  REQUIRE(successor.id != former.id);
  REQUIRE(successor.status().is_asleep);
  world.network.reconnect_all();
  former.read_index();
  CHECK(world.run_until([&] { return former.status().leader == successor.id; }, 3s));
}

TEST_CASE_METHOD(LongSleep, "a learner that starts after its group has fallen asleep gets the log") {
  leader->propose("a");
  Membership goal{.voters = {{{1}, {}}, {{2}, {}}, {{3}, {}}}, .learners = {{{4}, {}}}};
  auto [done, change] = make_plain_request();
  leader->node->change_membership(std::move(goal), {}, std::move(done));
  world.pass(10s);
  REQUIRE(change->is_done());
  REQUIRE(leader->status().is_asleep);
  Member& learner = world.start_newcomer(4);
  CHECK(world.run_until([&] { return learner.machine->commands.size() == 1; }, 2s));
}

TEST_CASE_METHOD(LongSleep, "a leader whose appends are stuck goes on with its heartbeats, and keeps its term") {
  world.network.drop_if([](const Message& message) {
    const auto* const append = std::get_if<AppendEntries>(&message.body);
    return append != nullptr && !append->entries.empty();
  });
  ProposeOptions patient;
  patient.timeout = 60s;
  Future<Applied> last;
  for (int i = 0; i < 4; ++i) {  // more than the window holds
    last = leader->propose("a", patient);
    world.run();
  }
  const Duration stuck = 3 * leader->options.core.election_timeout;
  CHECK_FALSE(world.run_until([&] { return !leader->leads() || leader->status().is_asleep; }, stuck));
  REQUIRE(last->calls == 0);
  world.network.drop_if({});
  CHECK(world.run_until([&] { return last->is_done(); }, 2s));
  CHECK(leader->status().term == term);
}

}  // namespace libraft::test::sleep_liveness
