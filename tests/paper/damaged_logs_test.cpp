// Elections after a log has lost entries, or may have (§3.6.1; Alagappan et al., FAST 2018).
#include "support/catch.hpp"
#include "support/incarnations.hpp"
#include "support/membership.hpp"

using namespace libraft;
using namespace libraft::test;
using std::chrono::milliseconds;
using std::chrono::seconds;

namespace {

CoreOptions patient(bool pre_vote = true) {
  CoreOptions options;
  options.pre_vote = pre_vote;
  return options;
}

/// A timer gives absent voters up.
CoreOptions impatient(bool pre_vote = true) {
  CoreOptions options = patient(pre_vote);
  options.torn_write_patience = seconds(30);
  return options;
}

/// Node 1 leads, and has committed `x` with the help of node 2 only.
struct CommittedOnTwo {
  explicit CommittedOnTwo(const CoreOptions& options, std::uint64_t seed = 1) : cluster(3, options, seed) {
    establish(cluster);
    before = status(1).log_last;
    connect(cluster, {1, 2});
    x = replicate(cluster, node(1), "x");
    REQUIRE(status(1).commit == x.index);
  }

  [[nodiscard]] CoreNode& node(std::uint64_t id) { return cluster.node(id); }
  [[nodiscard]] CoreStatus status(std::uint64_t id) { return node(id).core->status(); }
  [[nodiscard]] Sender sender(std::uint64_t id) { return {id, node(id).incarnation}; }
  /// Node 1 stops, and node 2 loses `x`.
  void lose_both_copies(Evidence evidence) {
    cluster.crash(node(1));
    cluster.damage(node(2), before.index, evidence);
    connect_all(cluster);
  }
  void check_recovery() {
    REQUIRE(cluster.elect());
    cluster.run_for(seconds(3));
    for (const CoreNode* each : cluster.nodes()) {
      CHECK(each->disk.has_committed(x));
      CHECK(each->core->status().loss == LogLoss{});
    }
  }

  CoreCluster cluster;
  LogId before;
  LogId x;
};

}  // namespace

TEST_CASE("a node that lost a committed entry helps to elect no leader without it") {
  for (const Evidence evidence : {Evidence::certain, Evidence::suspected}) {
    for (const bool pre_vote : {true, false}) {
      CAPTURE(evidence, pre_vote);
      CommittedOnTwo test(patient(pre_vote));
      test.lose_both_copies(evidence);
      test.cluster.run_for(seconds(100));
      CHECK(test.cluster.leader() == nullptr);
      CHECK(test.status(2).loss == (evidence == Evidence::certain ? LogLoss{test.x, false} : LogLoss{{}, true}));
      test.cluster.restart(test.node(1));
      test.check_recovery();
    }
  }
}

TEST_CASE("a node votes and pre-votes as if it had the entries that it lost, however long it takes") {
  CommittedOnTwo test({});
  test.lose_both_copies(Evidence::certain);
  test.cluster.run_for(seconds(100));
  const Term term{test.status(2).term.value + 1};
  CHECK_FALSE(grants(test.cluster, test.node(2), test.sender(3), PreVote{term, test.before}));
  CHECK(grants(test.cluster, test.node(2), test.sender(1), PreVote{term, test.x}));
  CHECK_FALSE(grants(test.cluster, test.node(2), test.sender(3), RequestVote{term, test.before}));
  CHECK(grants(test.cluster, test.node(2), test.sender(1), RequestVote{term, test.x}));
}

TEST_CASE("a quorum of the others can elect a node that lost entries, and it forgets the loss") {
  CoreCluster cluster(3, {}, 1);
  establish(cluster);
  CoreNode& node = cluster.node(1);
  connect(cluster, {});
  const LogId lost = replicate(cluster, node, "never committed");
  cluster.damage(node, previous(lost.index), Evidence::certain);
  connect(cluster, {1, 2});
  CHECK_FALSE(campaign(cluster, node));
  connect_all(cluster);
  CHECK(campaign(cluster, node));
  CHECK(node.core->status().loss == LogLoss{});
}

TEST_CASE("the own vote of a node that lost entries counts in neither half of a joint configuration") {
  for (const bool is_outgoing : {true, false}) {
    const std::vector<Peer> with = peers({1, 2, 3});
    const std::vector<Peer> without = peers({2});
    CoreCluster cluster(3, {}, 1);
    CoreNode& node = cluster.node(1);
    node.genesis = {is_outgoing ? without : with, is_outgoing ? with : without, {}, {}, {}};
    node.disk.hard_state.term = {1};
    node.disk.loss.last = {{1}, {1}};
    reboot(cluster, node);
    connect(cluster, {1, 2});
    CHECK_FALSE(campaign(cluster, node));
    connect_all(cluster);
    CHECK(campaign(cluster, node));
  }
}

TEST_CASE("a sole voter stays unavailable after a certain loss, and does not wait after a torn write") {
  for (const Evidence evidence : {Evidence::certain, Evidence::suspected}) {
    CoreCluster cluster(1, patient(), 1);
    establish(cluster);
    const LogId last = replicate(cluster, cluster.node(1), "x");
    cluster.damage(cluster.node(1), evidence == Evidence::certain ? previous(last.index) : last.index, evidence);
    CHECK_FALSE(cluster.node(1).core->status().loss.is_suspected);
    CHECK(cluster.elect() == (evidence == Evidence::suspected));
  }
}

TEST_CASE("after a torn write, a node that becomes the sole voter waits for nobody") {
  CoreCluster cluster(2, patient(), 1);
  establish(cluster);
  CoreNode& node = cluster.node(2);
  cluster.damage(node, node.disk.last().index, Evidence::suspected);
  REQUIRE_FALSE(change(cluster, cluster.node(1), members({2})));
  cluster.settle();
  REQUIRE(node.core->configuration().value.voters.size() == 1);
  CHECK_FALSE(node.core->status().loss.is_suspected);
}

TEST_CASE("after torn writes on all nodes, the newest log is elected within four election timeouts") {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    for (const bool pre_vote : {true, false}) {
      CAPTURE(seed, pre_vote);
      CommittedOnTwo test(patient(pre_vote), seed);
      for (CoreNode* node : test.cluster.nodes()) {
        const bool loses = node->id.value == 1 + seed % 2;
        test.cluster.damage(*node, loses ? test.before.index : test.x.index, Evidence::suspected);
      }
      connect_all(test.cluster);
      test.cluster.run_for(seconds(4));
      CHECK(test.cluster.leader() == &test.node(2 - seed % 2));
      test.check_recovery();
    }
  }
}

TEST_CASE("after a torn write, a node votes again when a quorum has answered for its patience") {
  const Duration patience = impatient().torn_write_patience;
  CoreCluster cluster(3, impatient(), 1);
  establish(cluster);
  cluster.crash(cluster.node(1));
  cluster.crash(cluster.node(3));
  CoreNode& node = cluster.node(2);
  cluster.damage(node, node.disk.last().index, Evidence::suspected);
  cluster.run_for(10 * patience);
  cluster.restart(cluster.node(3));
  cluster.run_for(patience - milliseconds(1));
  CHECK(cluster.leader() == nullptr);
  CHECK(node.given_up.empty());
  cluster.run_for(seconds(5));
  CHECK(node.core->status().loss == LogLoss{});
  CHECK(node.given_up == std::vector{NodeId{1}});
  CHECK(cluster.elect());
}

TEST_CASE("after a torn write, only a person gives up a voter by default") {
  CommittedOnTwo test({});
  test.node(2).core->accept_loss();  // comes too early
  test.cluster.crash(test.node(1));
  test.cluster.damage(test.node(2), test.x.index, Evidence::suspected);
  connect_all(test.cluster);
  test.cluster.run_for(seconds(300));
  REQUIRE(test.cluster.leader() == nullptr);
  test.node(2).core->accept_loss();
  test.cluster.run_for(seconds(20));
  CHECK(test.cluster.leader() != nullptr);
  CHECK(test.node(2).given_up == std::vector{NodeId{1}});
}

TEST_CASE("after a torn write, a voter that returns just after the loss was accepted still saves its entry") {
  CommittedOnTwo test({});
  test.lose_both_copies(Evidence::suspected);
  test.cluster.run_for(seconds(300));
  test.node(2).core->accept_loss();
  test.cluster.run_for(seconds(2));
  test.cluster.restart(test.node(1));
  test.check_recovery();
}

TEST_CASE("after a torn write, the patience runs without the outgoing voters if a candidate has a newer log") {
  const bool is_newer = GENERATE(true, false);
  const CoreOptions options = impatient(false);
  CoreCluster cluster(5, options, 1);
  CoreNode& node = cluster.node(2);
  const LogId last{{1}, {1}};
  node.genesis = {peers({1, 2, 3}), peers({2, 4, 5}), {}, {}, {}};
  reboot(cluster, node);
  cluster.step(node, received(1, 2, AppendEntries{{1}, {}, Entries({{last, EntryKind::noop, {}}}), {}, 0}));
  connect(cluster, {});
  cluster.settle();
  cluster.damage(node, last.index, Evidence::suspected);
  const LogId shown = is_newer ? LogId{{2}, {1}} : last;
  bool is_granted = false;
  for (int second = 0; second < 60 && !is_granted; ++second) {
    cluster.run_for(seconds(1));
    is_granted = grants(cluster, node, {1}, RequestVote{{node.core->status().term.value + 1}, shown});
  }
  CHECK(is_granted == is_newer);
}

TEST_CASE("after a torn write, the patience runs despite the refusals of a voter that a newer log may have demoted") {
  const bool is_newer = GENERATE(true, false);
  CommittedOnTwo test(impatient());
  test.cluster.crash(test.node(1));
  test.cluster.crash(test.node(3));
  CoreNode& node = test.node(2);
  test.cluster.damage(node, test.before.index, Evidence::suspected);
  const Term term = test.status(2).term;
  const Term proposed{term.value + 1};
  const LogId shown = is_newer ? test.x : test.before;
  for (int round = 0; round < 60 && node.given_up.empty(); ++round) {
    test.cluster.time_out(node);
    tell(test.cluster, node, message_from(test.sender(3), node, PreVoteReply{term, proposed, false}));
    tell(test.cluster, node, message_from(test.sender(1), node, PreVote{proposed, shown}));
  }
  CHECK(node.given_up == (is_newer ? std::vector{NodeId{3}} : std::vector<NodeId>{}));
  CHECK(grants(test.cluster, node, test.sender(1), RequestVote{proposed, shown}) == is_newer);
}

TEST_CASE("after a torn write, an empty node takes a candidate for a quorum, because it does not campaign itself") {
  const bool is_empty = GENERATE(true, false);
  const CoreOptions options = impatient(false);
  CoreCluster cluster(5, options, 1);
  connect(cluster, {});
  CoreNode& node = cluster.node(2);
  node.cluster_exists = true;
  node.disk.hard_state.term = {1};
  node.disk.loss.is_suspected = true;
  if (!is_empty) node.disk.entries = log_of({1});
  reboot(cluster, node);
  int refusals = 0;
  for (; refusals < 60; ++refusals) {
    cluster.run_for(seconds(1));
    if (grants(cluster, node, {1}, RequestVote{{node.core->status().term.value + 1}, {{2}, {1}}})) break;
  }
  CHECK(seconds(refusals) >= options.torn_write_patience);
  CHECK((refusals < 60) == is_empty);
}

TEST_CASE("after a torn write, a voter that does not campaign shows its log by its pre-votes") {
  for (const bool is_newer : {true, false}) {
    CAPTURE(is_newer);
    CommittedOnTwo test(impatient());
    test.cluster.damage(test.node(2), (is_newer ? test.before : test.x).index, Evidence::suspected);
    test.cluster.restart(test.node(1));
    test.cluster.passes = [](const Message& message) {
      return message.route.from != NodeId{1} || !std::holds_alternative<PreVote>(message.body);
    };
    test.cluster.run_for(is_newer ? seconds(100) : seconds(10));
    CHECK(test.status(2).loss.is_suspected == is_newer);
    CHECK(test.node(2).given_up.empty());
  }
}

TEST_CASE("after a torn write, a node does not wait for a disk that an empty one has replaced") {
  for (const bool is_patient : {true, false}) {
    CAPTURE(is_patient);
    CoreCluster cluster(3, is_patient ? patient() : impatient(), 1);
    for (CoreNode* each : cluster.nodes()) cluster.replace_disk(*each);
    establish(cluster);
    cluster.run_for(seconds(3));
    cluster.crash(cluster.node(1));
    cluster.node(1).cluster_exists = true;
    cluster.replace_disk(cluster.node(1));
    CoreNode& node = cluster.node(2);
    cluster.damage(node, node.disk.last().index, Evidence::suspected);
    cluster.run_for(seconds(10));
    CHECK((cluster.leader() == nullptr) == is_patient);
    CHECK(node.given_up.size() == (is_patient ? 0 : 1));
  }
}

TEST_CASE("after a torn write, a node does not wait for a voter whose log is still empty") {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    CAPTURE(seed);
    CoreCluster cluster(3, patient(), seed);
    cluster.node(3).cluster_exists = true;
    reboot(cluster, cluster.node(3));
    connect(cluster, {1, 2});
    REQUIRE(campaign(cluster, cluster.node(1)));
    const LogId x = replicate(cluster, cluster.node(1), "x");
    for (const std::uint64_t id : {1u, 2u}) cluster.damage(cluster.node(id), x.index, Evidence::suspected);
    connect_all(cluster);
    cluster.run_for(seconds(10));
    CHECK(cluster.node(3).disk.has_committed(x));
  }
}

TEST_CASE("after a torn write, the end of the patience does not give up a newer log of a voter that is present") {
  for (const bool stays : {true, false}) {
    for (std::uint64_t seed = 1; seed <= 10; ++seed) {
      CAPTURE(stays, seed);
      CoreCluster cluster(5, impatient(), seed);
      establish(cluster);
      const LogId before = cluster.node(1).core->status().log_last;
      stays ? connect(cluster, {1, 2, 3}) : connect(cluster, {1, 2});  // the others cannot tell these apart
      const LogId x = replicate(cluster, cluster.node(1), "x");
      REQUIRE((cluster.node(1).core->status().commit == x.index) == stays);
      cluster.crash(cluster.node(1));
      cluster.crash(cluster.node(5));
      cluster.restart(cluster.node(1));
      for (const std::uint64_t id : {2u, 3u}) cluster.damage(cluster.node(id), before.index, Evidence::suspected);
      connect_all(cluster);
      const Duration patience = impatient().torn_write_patience;
      cluster.run_for(patience - seconds(1));
      REQUIRE(cluster.leader() == nullptr);
      if (!stays) {
        cluster.crash(cluster.node(1));
        cluster.run_for(patience - seconds(5));
        CHECK(cluster.leader() == nullptr);
      }
      cluster.run_for(seconds(15));
      REQUIRE(cluster.leader() != nullptr);
      CHECK(cluster.node(4).disk.has_committed(x) == stays);
    }
  }
}

TEST_CASE("after a torn write, only logs that recorded voters show in a later term count") {
  CommittedOnTwo test(patient());
  test.lose_both_copies(Evidence::suspected);
  CoreNode& node = test.node(2);
  // Node 1 may have got more entries in term 1 after this request.
  grants(test.cluster, node, test.sender(1), PreVote{{2}, test.before});
  grants(test.cluster, node, {1, {77}}, PreVote{{3}, {}});
  CHECK_FALSE(grants(test.cluster, node, test.sender(3), RequestVote{{2}, test.before}));
  CHECK_FALSE(grants(test.cluster, node, test.sender(3), RequestVote{{2}, test.x}));
  grants(test.cluster, node, test.sender(1), PreVote{{3}, test.x});
  CHECK_FALSE(grants(test.cluster, node, test.sender(3), RequestVote{{3}, test.before}));
  CHECK(grants(test.cluster, node, test.sender(1), RequestVote{{3}, test.x}));
}

TEST_CASE("after a torn write, a log with an entry of a later term is good enough") {
  CommittedOnTwo test(patient());
  test.lose_both_copies(Evidence::suspected);
  CHECK_FALSE(grants(test.cluster, test.node(2), test.sender(3), RequestVote{{3}, {{9}, {1}}}));
  CHECK(grants(test.cluster, test.node(2), test.sender(3), RequestVote{{3}, {{5}, {2}}}));
}

TEST_CASE("after a torn write, a node gets its entries back from the leader and then votes again") {
  CommittedOnTwo test(patient());
  test.cluster.damage(test.node(2), test.before.index, Evidence::suspected);
  test.cluster.run_for(milliseconds(1200));
  CHECK(test.status(2).loss == LogLoss{});
  test.cluster.crash(test.node(1));
  connect_all(test.cluster);
  REQUIRE(test.cluster.elect());
  CHECK(test.cluster.leader() == &test.node(2));
}

TEST_CASE("after a torn write, a late heartbeat does not end the suspicion") {
  CommittedOnTwo test(patient());
  test.lose_both_copies(Evidence::suspected);
  CoreNode& node = test.node(2);
  tell(test.cluster, node, message_from(test.sender(1), node, AppendEntries{{1}, test.before, {}, {}, 0}));
  test.cluster.run_for(seconds(10));
  CHECK(test.status(2).loss.is_suspected);
  CHECK(test.cluster.leader() == nullptr);
}

TEST_CASE("after a torn write, a node needs the newest entry that the leader has named") {
  CommittedOnTwo test(patient());
  test.lose_both_copies(Evidence::suspected);
  CoreNode& node = test.node(2);
  for (const LogId previous : {test.x, test.before}) {
    tell(test.cluster, node, message_from(test.sender(1), node, AppendEntries{{1}, previous, {}, {}, 0}));
    test.cluster.pass_time(seconds(2));
  }
  CHECK_FALSE(grants(test.cluster, node, test.sender(3), RequestVote{{2}, test.before}));
  CHECK(grants(test.cluster, node, test.sender(3), RequestVote{{2}, test.x}));
}
