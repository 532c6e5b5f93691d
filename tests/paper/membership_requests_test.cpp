// Requests to change the members: which are refused, how they follow one another, and that they survive their leader.
#include "support/catch.hpp"
#include "support/membership.hpp"

using namespace libraft;
using namespace libraft::test;
using std::chrono::milliseconds;
using std::chrono::seconds;

namespace {

/// Voters 1, 2 and 3 with leader 1, and nodes up to `size` that can become members.
struct Requesting {
  explicit Requesting(std::uint64_t size) : cluster(3, {}, 1) {
    while (cluster.nodes().size() < size) cluster.add_node();
    REQUIRE(campaign(cluster, leader));
  }

  std::error_code ask(Membership goal, std::optional<LogId> only_after = {}, bool allow_silent_majority = false) {
    leader.changes.clear();
    cluster.step(leader, ChangeRequested{{7}, std::move(goal), only_after, allow_silent_majority});
    REQUIRE(leader.changes.size() == 1);
    CHECK(leader.changes.front().id == RequestId{7});
    return leader.changes.front().error;
  }
  /// All of these nodes that run have exactly these members, and no change is in progress.
  void check_done(const Membership& goal) {
    const Configuration expected{goal.voters, {}, goal.learners, {}, {}};
    for (const auto* group : {&goal.voters, &goal.learners}) {
      for (const Peer& peer : *group) {
        const CoreNode& node = cluster.node(peer.id.value);
        if (!node.core) continue;
        CHECK(members_in(node.core->configuration().value) == expected);
        CHECK(node.core->status().commit >= node.core->configuration().at.index);
      }
    }
  }

  CoreCluster cluster;
  CoreNode& leader = cluster.node(1);
};

}  // namespace

TEST_CASE("a goal needs a voter, and names each member once, with an id") {
  Requesting test(3);
  const LogId last = test.leader.core->status().log_last;
  CHECK(test.ask(members({})) == errc::invalid_argument);
  CHECK(test.ask(members({}, {1, 2, 3})) == errc::invalid_argument);
  CHECK(test.ask(members({1, 2, 2})) == errc::invalid_argument);
  CHECK(test.ask(members({1, 2, 3}, {3})) == errc::invalid_argument);
  CHECK(test.ask(members({0, 1, 2})) == errc::invalid_argument);
  CHECK(test.leader.core->status().log_last == last);
}

TEST_CASE("a goal that no node could read from its log is refused") {
  Requesting test(3);
  Membership goal = members({1, 2, 3});
  goal.voters[0].address.assign(5000, 'x');
  CHECK(test.ask(goal) == errc::invalid_argument);
  goal = members({1, 2, 3});
  for (std::uint64_t id = 4; id < 1100; ++id) goal.learners.push_back({{id}, ""});
  CHECK(test.ask(goal) == errc::invalid_argument);
}

TEST_CASE("the address of a new member can be corrected before it has answered") {
  Requesting test(4);
  connect(test.cluster, {1, 2, 3});
  Membership goal = members({1, 2, 3, 4});
  goal.voters[3].address = "wrong";
  CHECK_FALSE(test.ask(goal));
  test.cluster.settle();
  CHECK(test.leader.core->configuration().value.learners.at(0).address == "wrong");
  goal.voters[3].address = "node-4";
  CHECK_FALSE(test.ask(goal));
  CHECK(test.leader.core->configuration().value.learners.at(0).address == "node-4");
  connect_all(test.cluster);
  test.cluster.run_for(seconds(2));
  test.check_done(goal);
}

TEST_CASE("only a leader changes the members") {
  Requesting test(3);
  CHECK(change(test.cluster, test.cluster.node(2), members({1, 2})) == errc::not_leader);
}

TEST_CASE("a change is refused if the members are not those that the caller knows") {
  Requesting test(4);
  const LogId known = test.leader.core->configuration().at;
  CHECK_FALSE(test.ask(members({1, 2, 3}, {4}), known));
  test.cluster.run_for(seconds(1));
  CHECK(test.ask(members({1, 2}), known) == errc::membership_changed);
  test.check_done(members({1, 2, 3}, {4}));
  CHECK_FALSE(test.ask(members({1, 2}), test.leader.core->configuration().at));
  test.cluster.run_for(seconds(1));
  test.check_done(members({1, 2}));
}

TEST_CASE("a goal whose majority is silent is refused unless the caller wants it") {
  Requesting test(3);
  test.cluster.crash(test.cluster.node(3));
  test.cluster.run_for(seconds(2));
  CHECK(test.ask(members({1, 3})) == errc::no_majority);
  CHECK(test.ask(members({3})) == errc::no_majority);
  CHECK_FALSE(test.ask(members({1, 2, 3})));
  CHECK_FALSE(test.ask(members({1, 3}), {}, true));
  test.cluster.restart(test.cluster.node(3));
  test.cluster.run_for(seconds(5));
  test.check_done(members({1, 3}));
}

TEST_CASE("a request for a new member can be repeated before it answers") {
  Requesting test(5);
  connect(test.cluster, {1, 2, 3});
  CHECK_FALSE(test.ask(members({1, 4, 5})));
  test.cluster.run_for(seconds(3));
  CHECK_FALSE(test.ask(members({1, 4, 5})));
}

TEST_CASE("a goal that is reached already changes nothing") {
  Requesting test(3);
  const LogId last = test.leader.core->status().log_last;
  CHECK_FALSE(test.ask(members({3, 1, 2})));
  test.cluster.settle();
  CHECK(test.leader.core->status().log_last == last);
}

TEST_CASE("a change waits until the configuration before it is committed") {
  Requesting test(4);
  connect(test.cluster, {});
  CHECK_FALSE(test.ask(members({1, 2, 3}, {4})));
  test.leader.changes.clear();
  test.cluster.step(test.leader, ChangeRequested{{8}, members({1, 2}), std::nullopt, false});
  test.cluster.settle();
  CHECK(test.leader.changes.empty());
  connect_all(test.cluster);
  test.cluster.run_for(seconds(2));
  CHECK(test.leader.changes == std::vector{ChangeOutcome{{8}, {}}});
  test.check_done(members({1, 2}));
}

TEST_CASE("a change that waits ends with not_leader if its leader steps down") {
  Requesting test(4);
  connect(test.cluster, {});
  CHECK_FALSE(test.ask(members({1, 2, 3}, {4})));
  test.leader.changes.clear();
  test.cluster.step(test.leader, ChangeRequested{{8}, members({1, 2}), std::nullopt, false});
  test.cluster.run_for(seconds(2));
  CHECK(test.leader.changes == std::vector{ChangeOutcome{{8}, make_error_code(errc::not_leader)}});
}

TEST_CASE("another goal takes the place of one that cannot be reached") {
  Requesting test(5);
  test.cluster.crash(test.cluster.node(4));
  CHECK_FALSE(test.ask(members({1, 2, 4})));
  test.cluster.run_for(seconds(10));
  CHECK(test.leader.core->configuration().value.voters == peers({1, 2, 3}));
  CHECK_FALSE(test.ask(members({1, 2, 5})));
  test.cluster.run_for(seconds(2));
  test.check_done(members({1, 2, 5}));
}

TEST_CASE("a new goal during joint consensus brings back a member that is about to leave") {
  Requesting test(4);
  test.cluster.passes = [&](const Message&) { return test.leader.core->configuration().value.outgoing_voters.empty(); };
  CHECK_FALSE(test.ask(members({1, 2, 4})));
  test.cluster.settle();
  REQUIRE(test.leader.core->configuration().value.outgoing_voters == peers({1, 2, 3}));
  test.leader.changes.clear();
  test.cluster.step(test.leader, ChangeRequested{{8}, members({1, 2, 3}), std::nullopt, false});
  connect_all(test.cluster);
  test.cluster.run_for(seconds(2));
  CHECK(test.leader.changes == std::vector{ChangeOutcome{{8}, {}}});
  test.check_done(members({1, 2, 3}));
}

// Each case stops the leader in another step of the change, before or after the others got the configuration.
TEST_CASE("a change survives the loss of its leader in each step") {
  const auto step_of = [](const Configuration& configuration) {
    if (!configuration.outgoing_voters.empty()) return 2;
    return configuration.voters == peers({3, 4, 5}) ? 3 : configuration.goal ? 1 : 0;
  };
  for (int step = 1; step <= 3; ++step) {
    for (const bool is_sent : {false, true}) {
      CAPTURE(step, is_sent);
      Requesting test(5);
      const auto now = [&] { return step_of(test.leader.core->configuration().value); };
      test.cluster.passes = [&](const Message& message) {
        return now() < step || (is_sent && message.route.from == NodeId{1});
      };
      CHECK_FALSE(test.ask(members({3, 4, 5})));
      test.cluster.settle();
      REQUIRE(now() == step);
      test.cluster.crash(test.leader);
      test.cluster.network().clear();
      connect_all(test.cluster);
      test.cluster.run_for(seconds(10));
      // The first step is lost with a leader that did not send it, and the outcome tells only that it was in its log.
      const bool is_known = step > 1 || is_sent;
      test.check_done(is_known ? members({3, 4, 5}) : members({1, 2, 3}));
    }
  }
}
