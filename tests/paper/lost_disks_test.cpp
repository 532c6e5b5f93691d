// Nodes that lose their disks. Each disk has an incarnation, and the configuration names the disks that may vote.
#include "support/catch.hpp"
#include "support/membership.hpp"

using namespace libraft;
using namespace libraft::test;
using std::chrono::milliseconds;
using std::chrono::seconds;

namespace {

/// Three nodes, each with a disk that has an incarnation.
struct WithDisks {
  explicit WithDisks(CoreOptions options = {}) : cluster(3, options, 1) {
    for (CoreNode* node : cluster.nodes()) cluster.replace_disk(*node);
  }

  [[nodiscard]] CoreNode& node(std::uint64_t id) { return cluster.node(id); }
  [[nodiscard]] Configuration configuration(std::uint64_t id) {
    return members_in(node(id).core->configuration().value);
  }
  /// The voters with the disks that they have now; those that are not named have none.
  [[nodiscard]] std::vector<Peer> recorded(const std::set<std::uint64_t>& ids) {
    std::vector<Peer> voters = peers({1, 2, 3});
    for (Peer& peer : voters) {
      if (ids.contains(peer.id.value)) peer.incarnation = node(peer.id.value).incarnation;
    }
    return voters;
  }
  /// Node 1 leads, and has committed `x` with the help of node 3 only.
  void commit_without_node_2() {
    REQUIRE(campaign(cluster, node(1)));
    cluster.run_for(milliseconds(200));
    REQUIRE(configuration(2).voters == recorded({1, 2, 3}));
    connect(cluster, {1, 3});
    cluster.step(node(1), Propose{{Bytes("x")}, std::nullopt});
    cluster.settle();
    REQUIRE(node(1).core->status().commit == node(1).core->status().log_last.index);
    REQUIRE(node(2).core->status().log_last < node(1).core->status().log_last);
  }

  CoreCluster cluster;
};

}  // namespace

TEST_CASE("the first leader records the disks that answered in its election, and itself as the founder") {
  WithDisks test;
  connect(test.cluster, {1, 2});
  REQUIRE(campaign(test.cluster, test.node(1)));
  const Configuration expected{test.recorded({1, 2}), {}, {}, {}, test.node(1).incarnation};
  for (const std::uint64_t id : {1u, 2u}) {
    CHECK(test.configuration(id) == expected);
    CHECK(test.node(id).disk.entries.size() == 1);  // instead of a no-op
  }
}

TEST_CASE("the disk of a voter that is heard later is recorded without joint consensus") {
  WithDisks test;
  connect(test.cluster, {1, 2});
  REQUIRE(campaign(test.cluster, test.node(1)));
  connect_all(test.cluster);
  test.cluster.run_for(seconds(1));
  const Incarnation founder = test.node(1).incarnation;
  CHECK(configurations_of(test.node(1)) == std::vector<Configuration>{{peers({1, 2, 3}), {}, {}, {}, {}},
                                                                      {test.recorded({1, 2}), {}, {}, {}, founder},
                                                                      {test.recorded({1, 2, 3}), {}, {}, {}, founder}});
}

TEST_CASE("a leader whose own disk is not recorded yet records it") {
  WithDisks test;
  // Node 3 gets the first configuration, but neither votes nor learns that it is committed.
  test.cluster.passes = [](const Message& message) { return message.route.from != NodeId{3}; };
  REQUIRE(campaign(test.cluster, test.node(1)));
  REQUIRE(test.configuration(3).voters == test.recorded({1, 2}));
  test.cluster.crash(test.node(1));
  connect_all(test.cluster);
  REQUIRE(campaign(test.cluster, test.node(3)));
  test.cluster.run_for(seconds(1));
  CHECK(test.configuration(2).voters == test.recorded({1, 2, 3}));
}

TEST_CASE("a voter that lost its disk cannot help to elect a leader without a committed entry") {
  for (const bool pre_vote : {true, false}) {
    CAPTURE(pre_vote);
    CoreOptions options;
    options.pre_vote = pre_vote;
    WithDisks test(options);
    test.commit_without_node_2();
    test.cluster.replace_disk(test.node(3));
    // Node 3 has forgotten the entry and votes for node 2, whose log is newer than its own.
    bool has_voted = false;
    test.cluster.passes = [&](const Message& message) {
      const auto* vote = std::get_if<RequestVoteReply>(&message.body);
      const auto* pre_vote_reply = std::get_if<PreVoteReply>(&message.body);
      has_voted =
          has_voted || (vote != nullptr && vote->granted) || (pre_vote_reply != nullptr && pre_vote_reply->granted);
      return message.route.from != NodeId{1} && message.route.to != NodeId{1};
    };
    CHECK_FALSE(campaign(test.cluster, test.node(2)));
    test.cluster.run_for(seconds(30));
    CHECK(has_voted);
    CHECK(test.cluster.leader() != &test.node(2));
    CHECK(test.cluster.leader() != &test.node(3));
    // Node 1 has the entry, and everybody gets it.
    connect_all(test.cluster);
    test.cluster.run_for(seconds(10));
    for (CoreNode* node : test.cluster.nodes()) {
      CHECK(node->core->status().commit == test.node(1).core->status().log_last.index);
      CHECK(node->state == test.node(1).state);
    }
  }
}

// The checks of the cluster find the leader of the last test if nobody knows the disks.
TEST_CASE("a voter whose disk is not recorded could elect a leader without a committed entry") {
  CoreCluster cluster(3, {}, 1);
  REQUIRE(campaign(cluster, cluster.node(1)));
  connect(cluster, {1, 3});
  cluster.step(cluster.node(1), Propose{{Bytes("x")}, std::nullopt});
  cluster.settle();
  cluster.replace_disk(cluster.node(3));
  connect(cluster, {2, 3});
  CHECK_THROWS_WITH(campaign(cluster, cluster.node(2)), contains_text("violated: iS5 (leader completeness): "));
}

TEST_CASE("a new disk takes the place of the lost one by joint consensus when it has all entries") {
  WithDisks test;
  test.commit_without_node_2();
  connect_all(test.cluster);
  test.cluster.run_for(milliseconds(200));
  const std::vector<Peer> before = test.recorded({1, 2, 3});
  test.cluster.replace_disk(test.node(2));
  // While the old disk may still run, the new one gets nothing.
  test.cluster.run_for(milliseconds(800));
  CHECK(test.node(2).disk.entries.empty());
  CHECK(test.configuration(1).voters == before);
  test.cluster.run_for(seconds(2));
  const Incarnation founder = test.node(1).incarnation;
  const std::vector<Configuration> all = configurations_of(test.node(2));
  REQUIRE(all.size() == 5);
  CHECK(all[2] == Configuration{before, {}, {}, {}, founder});
  CHECK(all[3] == Configuration{test.recorded({1, 2, 3}), before, {}, {}, founder});
  CHECK(all[4] == Configuration{test.recorded({1, 2, 3}), {}, {}, {}, founder});
  // It counts now.
  connect(test.cluster, {1, 2});
  test.cluster.step(test.node(1), Propose{{Bytes("y")}, std::nullopt});
  test.cluster.settle();
  CHECK(test.node(1).core->status().commit == test.node(1).core->status().log_last.index);
}

TEST_CASE("joint consensus for a new disk does not name the first disk of a follower") {
  CoreCluster cluster(5, {}, 1);
  for (CoreNode* node : cluster.nodes()) cluster.replace_disk(*node);
  connect(cluster, {1, 2, 3, 4});
  CoreNode& leader = cluster.node(1);
  REQUIRE(campaign(cluster, leader));
  cluster.run_for(milliseconds(200));
  cluster.replace_disk(cluster.node(2));
  // The next configuration waits for the disk of the leader. Meanwhile, node 2 catches up and node 5 answers.
  leader.holds_writes = true;
  Membership goal = members({1, 2, 3, 4, 5});
  goal.voters[2].address = "elsewhere";
  REQUIRE_FALSE(change(cluster, leader, goal));
  connect_all(cluster);
  cluster.run_for(seconds(3));
  leader.holds_writes = false;
  cluster.run_for(seconds(1));
  std::vector<std::pair<Incarnation, Incarnation>> joint;
  for (const Configuration& each : configurations_of(leader)) {
    if (!each.outgoing_voters.empty()) joint.emplace_back(each.voters[1].incarnation, each.voters[4].incarnation);
  }
  CHECK(joint == decltype(joint){{cluster.node(2).incarnation, Incarnation{}}});
  CHECK(leader.core->configuration().value.voters[4].incarnation == cluster.node(5).incarnation);
}

// The configuration would need the lost disk for each decision, and the cluster would never decide again.
TEST_CASE("a change waits while a majority of the new voters would depend on a lost disk") {
  WithDisks test;
  REQUIRE(campaign(test.cluster, test.node(1)));
  test.cluster.run_for(seconds(1));
  // Messages with entries do not reach node 3, so its new disk answers and does not catch up.
  test.cluster.passes = [](const Message& message) {
    const auto* append = std::get_if<AppendEntries>(&message.body);
    return message.route.to != NodeId{3} || append == nullptr || append->entries.empty();
  };
  test.cluster.replace_disk(test.node(3));
  test.cluster.run_for(seconds(2));
  REQUIRE_FALSE(change(test.cluster, test.node(1), members({1, 3})));
  test.cluster.run_for(seconds(5));
  CHECK(test.configuration(1).outgoing_voters.empty());
  connect_all(test.cluster);
  test.cluster.run_for(seconds(5));
  std::vector<Peer> voters = test.recorded({1, 3});
  voters.erase(voters.begin() + 1);
  CHECK(test.configuration(3) == Configuration{voters, {}, {}, {}, test.node(1).incarnation});
}

TEST_CASE("a second running node with the id of a member is refused, and its acknowledgements do not count") {
  WithDisks test;
  REQUIRE(campaign(test.cluster, test.node(1)));
  test.cluster.run_for(milliseconds(200));
  CoreNode& leader = test.node(1);
  const Configuration before = test.configuration(1);
  const Incarnation other{77};
  const auto acknowledge = [&] {
    const CoreStatus status = leader.core->status();
    AppendEntriesReply reply{status.term, true, status.log_last.index, {}, {}, 0};
    Message message = std::get<MessageReceived>(received(2, 1, reply)).message;
    message.route.from_incarnation = other;
    test.cluster.step(leader, MessageReceived{message});
  };
  for (int i = 0; i < 12; ++i) {
    acknowledge();
    test.cluster.run_for(milliseconds(100));
  }
  CHECK(leader.refusals == std::vector{PeerRefused{{2}, other, PeerRefused::Reason::second_disk}});
  CHECK(test.configuration(1) == before);
  connect(test.cluster, {});
  test.cluster.step(leader, Propose{{Bytes("x")}, std::nullopt});
  test.cluster.settle();
  acknowledge();
  CHECK(leader.core->status().commit < leader.core->status().log_last.index);
}

// The nodes 2 and 3 lost their disks at the same time, and began a new cluster. Only node 1 has the old data.
TEST_CASE("a node with data and a cluster that a majority began anew refuse each other") {
  WithDisks old;
  REQUIRE(campaign(old.cluster, old.node(1)));
  old.cluster.run_for(seconds(1));
  CoreNode& survivor = old.node(1);
  old.cluster.crash(survivor);
  old.cluster.restart(survivor);

  CoreOptions options;
  options.trailing_entries = 0;
  options.snapshot_after_entries = 3;
  WithDisks anew(options);
  anew.cluster.crash(anew.node(1));
  std::vector<Message> to_survivor;
  anew.cluster.passes = [&](const Message& message) {
    if (message.route.to == survivor.id) to_survivor.push_back(message);
    return true;
  };
  const std::uint64_t term = survivor.core->status().term.value;
  while (anew.node(2).core->status().term.value <= term) REQUIRE(campaign(anew.cluster, anew.node(2)));
  for (int i = 0; i < 10; ++i) {
    anew.cluster.step(anew.node(2), Propose{{Bytes("x")}, std::nullopt});
    anew.cluster.run_for(milliseconds(200));
  }

  std::set<std::size_t> kinds;
  const CoreStatus before = survivor.core->status();
  for (const Message& message : to_survivor) {
    if (message.route.founder == Incarnation{} && !std::holds_alternative<InstallSnapshot>(message.body)) continue;
    survivor.refusals.clear();
    old.cluster.step(survivor, MessageReceived{message});
    kinds.insert(message.body.index());
    const PeerRefused expected{{2}, anew.node(2).incarnation, PeerRefused::Reason::another_cluster};
    CHECK(survivor.refusals == std::vector{expected});
    CHECK(survivor.core->status() == before);
  }
  CHECK(kinds == std::set<std::size_t>{MessageBody(PreVote{}).index(), MessageBody(RequestVote{}).index(),
                                       MessageBody(AppendEntries{}).index(), MessageBody(InstallSnapshot{}).index()});

  old.cluster.network().clear();
  old.cluster.time_out(survivor);
  REQUIRE(old.cluster.network().size() == 2);
  anew.cluster.step(anew.node(2), MessageReceived{old.cluster.network().front()});
  const PeerRefused expected{{1}, survivor.incarnation, PeerRefused::Reason::another_cluster};
  CHECK(anew.node(2).refusals == std::vector{expected});
}

TEST_CASE("a leader whose first configuration was never committed still belongs to the cluster") {
  WithDisks test;
  test.cluster.passes = [](const Message& message) { return !std::holds_alternative<AppendEntries>(message.body); };
  REQUIRE(campaign(test.cluster, test.node(1)));
  REQUIRE(test.configuration(1).founder == test.node(1).incarnation);
  connect(test.cluster, {2, 3});
  REQUIRE(campaign(test.cluster, test.node(2)));
  // The others hear node 1 as a leader of an older term, and later as a candidate.
  test.cluster.passes = [](const Message& message) { return message.route.to != NodeId{1}; };
  test.cluster.run_for(seconds(10));
  connect_all(test.cluster);
  test.cluster.run_for(seconds(1));
  for (const CoreNode* node : test.cluster.nodes()) {
    CHECK(node->refusals.empty());
    CHECK(node->core->configuration().value.founder == test.node(2).incarnation);
  }
}
