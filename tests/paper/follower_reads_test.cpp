// Linearizable reads on followers and learners: the leader confirms them (§6.4).
#include "support/catch.hpp"
#include "support/membership.hpp"

using namespace libraft;
using namespace libraft::test;
using std::chrono::milliseconds;
using std::chrono::seconds;

namespace {

/// Node 1 leads the nodes 1, 2 and 3, has committed an entry of its term, and everybody knows it.
struct Reading {
  Reading() {
    REQUIRE(campaign(cluster, leader));
    cluster.run_for(milliseconds(200));
  }

  void ask(std::uint64_t id) { cluster.step(follower, ReadIndexRequested{{id}}); }
  [[nodiscard]] LogIndex propose() {
    cluster.step(leader, Propose{{Bytes("x")}, std::nullopt});
    return leader.proposal->first.index;
  }

  CoreCluster cluster{3, {}, 1};
  CoreNode& leader = cluster.node(1);
  CoreNode& follower = cluster.node(2);
};

ReadOutcome done(std::uint64_t id, LogIndex index) {
  return {{id}, {}, index};
}
ReadOutcome not_leader(std::uint64_t id) {
  return {{id}, make_error_code(errc::not_leader), {}};
}

}  // namespace

TEST_CASE("a read on a follower sees everything that was committed before it (§6.4)") {
  Reading test;
  test.cluster.passes = [](const Message& message) { return message.route.to != NodeId{2}; };
  const LogIndex written = test.propose();
  test.cluster.settle();
  REQUIRE(test.leader.core->status().commit == written);
  REQUIRE(test.follower.core->status().log_last.index < written);
  connect_all(test.cluster);
  test.ask(1);
  test.cluster.settle();
  CHECK(test.follower.reads == std::vector{done(1, written)});
}

TEST_CASE("in a cluster of three, the request of a voter proves that its leader still leads") {
  Reading test;
  test.cluster.passes = [](const Message& message) {
    return !std::holds_alternative<AppendEntriesReply>(message.body);
  };
  test.ask(1);
  test.cluster.settle();
  CHECK(test.follower.reads == std::vector{done(1, test.leader.core->status().commit)});
}

TEST_CASE("a learner reads like a follower") {
  Reading test;
  test.cluster.add_node();
  REQUIRE_FALSE(change(test.cluster, test.leader, members({1, 2, 3}, {4})));
  test.cluster.run_for(seconds(1));
  CoreNode& learner = test.cluster.node(4);
  test.cluster.step(learner, ReadIndexRequested{{1}});
  test.cluster.settle();
  CHECK(learner.reads == std::vector{done(1, test.leader.core->status().commit)});
}

TEST_CASE("a learner notices that the leader is gone, and refuses reads") {
  Reading test;
  test.cluster.add_node();
  REQUIRE_FALSE(change(test.cluster, test.leader, members({1, 2, 3}, {4})));
  test.cluster.run_for(seconds(1));
  for (const std::uint64_t id : {1u, 2u, 3u}) test.cluster.crash(test.cluster.node(id));
  test.cluster.run_for(seconds(3));
  CoreNode& learner = test.cluster.node(4);
  CHECK_FALSE(learner.core->status().leader);
  test.cluster.step(learner, ReadIndexRequested{{1}});
  CHECK(learner.reads == std::vector{not_leader(1)});
}

TEST_CASE("a leader that was replaced confirms no read of its followers (§6.4)") {
  CoreCluster cluster(5, {}, 1);
  REQUIRE(campaign(cluster, cluster.node(1)));
  cluster.run_for(milliseconds(200));
  const auto is_old_side = [](NodeId id) { return id <= NodeId{2}; };
  cluster.passes = [&](const Message& message) {
    return is_old_side(message.route.from) == is_old_side(message.route.to);
  };
  // Node 1 does not notice yet how much time has passed.
  REQUIRE(campaign(cluster, cluster.node(3)));
  CoreNode& follower = cluster.node(2);
  REQUIRE(follower.core->status().leader == NodeId{1});
  cluster.step(follower, ReadIndexRequested{{1}});
  cluster.settle();
  CHECK(follower.reads.empty());
  cluster.run_for(seconds(3));
  CHECK(follower.reads == std::vector{not_leader(1)});
}

TEST_CASE("reads that arrive while a request is under way share the next one") {
  Reading test;
  std::size_t requests = 0;
  test.cluster.passes = [&](const Message& message) {
    if (std::holds_alternative<ReadIndex>(message.body)) ++requests;
    return true;
  };
  for (std::uint64_t id = 1; id <= 3; ++id) test.ask(id);
  test.cluster.run_for(milliseconds(2));
  const LogIndex commit = test.leader.core->status().commit;
  CHECK(test.follower.reads == std::vector{done(1, commit), done(2, commit), done(3, commit)});
  CHECK(requests == 2);
}

TEST_CASE("a read on a follower goes to the leader at once if no request is under way") {
  Reading test;
  for (std::uint64_t id = 1; id <= 3; ++id) {
    test.cluster.network().clear();
    test.ask(id);
    REQUIRE(test.cluster.network().size() == 1);
    while (!test.cluster.network().empty()) test.cluster.deliver(0);
    CHECK(test.follower.reads.size() == id);
  }
}

TEST_CASE("a request or a reply that was lost is repeated after a heartbeat interval") {
  Reading test;
  std::size_t requests = 0;
  std::size_t replies = 0;
  test.cluster.passes = [&](const Message& message) {
    if (std::holds_alternative<ReadIndex>(message.body)) return ++requests > 1;
    if (std::holds_alternative<ReadIndexReply>(message.body)) return ++replies > 1;
    return true;
  };
  test.ask(1);
  test.cluster.run_for(milliseconds(250));
  CHECK(test.follower.reads == std::vector{done(1, test.leader.core->status().commit)});
  CHECK(requests == 3);
}

TEST_CASE("a late reply confirms no later read, also after a restart") {
  for (const bool restarts : {false, true}) {
    CAPTURE(restarts);
    Reading test;
    std::optional<Message> late;
    test.cluster.passes = [&](const Message& message) {
      if (std::holds_alternative<ReadIndexReply>(message.body)) late = message;
      return true;
    };
    test.ask(1);
    test.cluster.settle();
    REQUIRE(late);
    if (restarts) {
      test.cluster.crash(test.follower);
      test.cluster.restart(test.follower);
      test.cluster.run_for(milliseconds(200));
    }
    test.follower.reads.clear();
    (void)test.propose();
    test.cluster.settle();
    connect(test.cluster, {});
    test.ask(2);
    test.cluster.step(test.follower, MessageReceived{*late});
    CHECK(test.follower.reads.empty());
  }
}

TEST_CASE("a read on a follower ends with not_leader when the leader or the term changes") {
  Reading test;
  connect(test.cluster, {});
  test.ask(1);
  test.ask(2);
  const Term term = test.follower.core->status().term;
  test.cluster.step(test.follower, received(3, 2, AppendEntries{{term.value + 1}, {}, {}, {}, 0}));
  CHECK(test.follower.reads == std::vector{not_leader(1), not_leader(2)});
  test.follower.reads.clear();
  test.ask(3);
  test.cluster.run_for(seconds(3));  // nothing is heard of the leader
  CHECK(test.follower.reads == std::vector{not_leader(3)});
  test.follower.reads.clear();
  test.ask(4);
  CHECK(test.follower.reads == std::vector{not_leader(4)});
}
