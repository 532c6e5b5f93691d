// Changes of the members, by the sentences of the Raft thesis (§4): which majorities decide, and who may lead.
#include "support/membership.hpp"
#include "support/catch.hpp"

#include <libraft/codec.hpp>

#include <algorithm>

using namespace libraft;
using namespace libraft::test;
using std::chrono::milliseconds;
using std::chrono::seconds;

namespace {

/// Returns true if one of the entries in the message is a configuration for which `holds` returns true.
template <class Holds>
bool carries(const Message& message, const Holds& holds) {
  const auto* append = std::get_if<AppendEntries>(&message.body);
  if (append == nullptr) return false;
  return std::any_of(append->entries.begin(), append->entries.end(), [&](const Entry& entry) {
    return entry.kind == EntryKind::configuration && holds(*decode_configuration(entry.data));
  });
}
bool carries_joint(const Message& message) {
  return carries(message, [](const Configuration& configuration) { return !configuration.outgoing_voters.empty(); });
}
bool adds_node_5(const Message& message) {
  return carries(message, [](const Configuration& configuration) { return configuration.learners == peers({4, 5}); });
}

/// Voters 1, 2 and 3 with leader 1, and nodes up to `size` that can become members.
struct Changing {
  explicit Changing(std::uint64_t size, CoreOptions options = {}) : cluster(3, options, 1) {
    while (cluster.nodes().size() < size) cluster.add_node();
    REQUIRE(campaign(cluster, leader));
  }

  /// The leader has just appended the joint configuration of {1 2 3} and {1 4 5}, and nobody else has it.
  void begin_joint() {
    cluster.holds = carries_joint;
    REQUIRE_FALSE(change(cluster, leader, members({1, 4, 5})));
    cluster.settle();
    REQUIRE(leader.core->configuration().value.voters == peers({1, 4, 5}));
    REQUIRE(leader.core->configuration().value.outgoing_voters == peers({1, 2, 3}));
    cluster.holds = [](const Message&) { return false; };
  }
  [[nodiscard]] Configuration configuration(std::uint64_t id) {
    return members_in(cluster.node(id).core->configuration().value);
  }

  CoreCluster cluster;
  CoreNode& leader = cluster.node(1);
};

/// All groups of the nodes 1 to 5 that contain `member`.
std::vector<std::set<std::uint64_t>> groups_with(std::uint64_t member) {
  std::vector<std::set<std::uint64_t>> groups;
  for (unsigned bits = 0; bits < 32; ++bits) {
    std::set<std::uint64_t> group;
    for (std::uint64_t id = 1; id <= 5; ++id) {
      if ((bits >> (id - 1)) & 1u) group.insert(id);
    }
    if (group.contains(member)) groups.push_back(group);
  }
  return groups;
}

/// Two of {1 2 3} and two of {1 4 5}.
bool has_both_majorities(const std::set<std::uint64_t>& group) {
  return group.count(1) + group.count(2) + group.count(3) >= 2 && group.count(1) + group.count(4) + group.count(5) >= 2;
}

}  // namespace

TEST_CASE("a change of the voters takes three configurations, and the second one is joint (§4.3)") {
  Changing test(4);
  REQUIRE_FALSE(change(test.cluster, test.leader, members({2, 3, 4})));
  test.cluster.run_for(seconds(5));
  const std::vector<Configuration> expected{
      {peers({1, 2, 3}), {}, {}, {}, {}},
      {peers({1, 2, 3}), {}, peers({4}), members({2, 3, 4}), {}},
      {peers({2, 3, 4}), peers({1, 2, 3}), {}, members({2, 3, 4}), {}},
      {peers({2, 3, 4}), {}, {}, {}, {}},
  };
  for (const std::uint64_t id : {2u, 3u, 4u}) {
    const auto all = configurations_of(test.cluster.node(id));
    // The new member was not there at the beginning.
    CHECK(std::vector(all.begin() + 1, all.end()) == std::vector(expected.begin() + 1, expected.end()));
  }
}

TEST_CASE("a change of learners or addresses takes no joint configuration") {
  Changing test(4);
  Membership goal = members({1, 2, 3}, {4});
  goal.voters[1].address = "elsewhere";
  REQUIRE_FALSE(change(test.cluster, test.leader, goal));
  test.cluster.run_for(seconds(1));
  const auto all = configurations_of(test.leader);
  REQUIRE(all.size() == 3);
  CHECK(all.back() == Configuration{goal.voters, {}, goal.learners, {}, {}});
  CHECK(std::all_of(all.begin(), all.end(), [](const Configuration& each) { return each.outgoing_voters.empty(); }));
  CHECK(members_in(test.cluster.node(4).core->configuration().value) == all.back());
}

TEST_CASE("a joint configuration is committed by a majority of the old and a majority of the new voters (§4.3)") {
  for (const auto& group : groups_with(1)) {
    Changing test(5);
    test.begin_joint();
    const LogIndex joint = test.leader.core->configuration().at.index;
    connect(test.cluster, group);
    test.cluster.run_for(milliseconds(900));
    CAPTURE(group);
    CHECK((test.leader.core->status().commit >= joint) == has_both_majorities(group));
  }
}

TEST_CASE("under a joint configuration, a candidate needs both majorities (§4.3)") {
  for (const auto& group : groups_with(4)) {
    Changing test(5);
    test.begin_joint();
    // Everybody gets the joint configuration, and the leader does not learn of it.
    test.cluster.passes = [](const Message& message) { return message.route.to != NodeId{1}; };
    test.cluster.settle();
    for (const std::uint64_t id : {1u, 2u, 3u, 4u, 5u}) {
      REQUIRE(test.configuration(id).outgoing_voters == peers({1, 2, 3}));
    }
    test.cluster.crash(test.leader);
    test.cluster.restart(test.leader);
    connect(test.cluster, group);
    CAPTURE(group);
    CHECK(campaign(test.cluster, test.cluster.node(4)) == has_both_majorities(group));
  }
}

TEST_CASE("a configuration is in force as soon as it is in a log, and no longer when it is replaced (§4.1)") {
  CoreCluster cluster(5, {}, 1);
  REQUIRE(campaign(cluster, cluster.node(1)));
  const auto configuration = [&](std::uint64_t id) { return cluster.node(id).core->configuration(); };
  const ConfigurationAt before = configuration(1);
  connect(cluster, {1, 2});
  REQUIRE_FALSE(change(cluster, cluster.node(1), members({1, 2, 3})));
  cluster.settle();
  for (const std::uint64_t id : {1u, 2u}) {
    CHECK(configuration(id).value.goal == members({1, 2, 3}));
    CHECK(cluster.node(id).core->status().commit < configuration(id).at.index);
  }
  connect(cluster, {3, 4, 5});
  REQUIRE(campaign(cluster, cluster.node(3)));
  connect_all(cluster);
  cluster.run_for(milliseconds(200));
  for (const std::uint64_t id : {1u, 2u}) CHECK(configuration(id) == before);
}

TEST_CASE("a snapshot carries the configuration of its last entry, not the newest one (§5.1)") {
  Changing test(4);
  const ConfigurationAt before = test.leader.core->configuration();
  connect(test.cluster, {});
  REQUIRE_FALSE(change(test.cluster, test.leader, members({1, 2, 3, 4})));
  test.cluster.step(test.leader, SnapshotRequested{});
  test.cluster.settle();
  REQUIRE(test.leader.disk.snapshot);
  CHECK(test.leader.disk.snapshot->configuration == before);
  CHECK(test.configuration(1).goal == members({1, 2, 3, 4}));
  test.cluster.crash(test.leader);
  test.cluster.restart(test.leader);
  CHECK(test.configuration(1).goal == members({1, 2, 3, 4}));
}

TEST_CASE("a new member learns the configuration from a snapshot, and the change goes on (§5.1)") {
  CoreOptions options;
  options.trailing_entries = 0;
  Changing test(4, options);
  test.cluster.step(test.leader, Propose{{Bytes("x")}, std::nullopt});
  test.cluster.settle();
  test.cluster.step(test.leader, SnapshotRequested{});
  test.cluster.settle();
  REQUIRE(test.leader.disk.start.index == test.leader.core->status().log_last.index);
  REQUIRE_FALSE(change(test.cluster, test.leader, members({2, 3, 4})));
  test.cluster.run_for(seconds(5));
  CHECK(test.cluster.node(4).disk.snapshot);
  CHECK(test.configuration(4) == Configuration{peers({2, 3, 4}), {}, {}, {}, {}});
  CHECK(test.cluster.node(4).state == test.cluster.node(2).state);
}

TEST_CASE("a new member does not take itself for removed while it receives the configurations before its own") {
  CoreOptions options;
  options.append_entries_max = 1;
  Changing test(5, options);
  REQUIRE_FALSE(change(test.cluster, test.leader, members({1, 2, 3}, {4})));
  test.cluster.run_for(seconds(1));
  bool was_removed = false;
  test.cluster.on_step = [&](const CoreNode&, const node::CoreStep& step) {
    was_removed = was_removed || step.after.is_removed;
  };
  REQUIRE_FALSE(change(test.cluster, test.leader, members({1, 2, 3}, {4, 5})));
  test.cluster.run_for(seconds(1));
  CHECK(test.configuration(5).learners == peers({4, 5}));
  CHECK_FALSE(was_removed);
}

TEST_CASE("a new member whose leader fails does not take itself for removed") {
  CoreOptions options;
  options.append_entries_max = 1;
  Changing test(5, options);
  CoreNode& added = test.cluster.node(5);
  REQUIRE_FALSE(change(test.cluster, test.leader, members({1, 2, 3}, {4})));
  test.cluster.run_for(seconds(1));
  // Node 5 gets the log up to the configuration that adds it.
  test.cluster.passes = [](const Message& message) { return message.route.to != NodeId{5} || !adds_node_5(message); };
  REQUIRE_FALSE(change(test.cluster, test.leader, members({1, 2, 3}, {4, 5})));
  test.cluster.run_for(seconds(1));
  REQUIRE(test.configuration(5).learners == peers({4}));
  test.cluster.step(added, received(2, 5, RequestVote{{99}, {}, true}));
  REQUIRE_FALSE(added.core->status().leader);
  CHECK_FALSE(added.core->status().is_removed);
}

// The node may have been added again since, and may be the only one that can lead.
TEST_CASE("a late reply does not tell a node that it is removed (§4.2.3)") {
  Changing test(3);
  CoreNode& node = test.cluster.node(3);
  const Term term = node.core->status().term;
  test.cluster.step(node, received(2, 3, PreVoteReply{{term.value + 1}, term, false, true}));
  CHECK_FALSE(node.core->status().is_removed);
  test.cluster.time_out(node);
  REQUIRE(node.core->status().role == Role::pre_candidate);
  test.cluster.step(node, received(2, 3, PreVoteReply{{term.value + 2}, {term.value + 2}, false, true}));
  CHECK(node.core->status().is_removed);
}

TEST_CASE("a late refusal of a vote does not tell a candidate that it is removed (§4.2.3)") {
  CoreOptions options;
  options.pre_vote = false;
  Changing test(3, options);
  CoreNode& node = test.cluster.node(3);
  const Term last = node.core->status().log_last.term;
  test.cluster.time_out(node);
  REQUIRE(node.core->status().role == Role::candidate);
  test.cluster.step(node, received(2, 3, RequestVoteReply{{last.value - 1}, false, true}));
  CHECK_FALSE(node.core->status().is_removed);
  test.cluster.step(node, received(2, 3, RequestVoteReply{last, false, true}));
  CHECK(node.core->status().is_removed);
}

TEST_CASE("learners receive the log, but neither commit nor lead nor keep a leader in office (§4.2.1)") {
  Changing test(5);
  REQUIRE_FALSE(change(test.cluster, test.leader, members({1, 2, 3}, {4, 5})));
  test.cluster.run_for(seconds(1));
  const LogIndex commit = test.leader.core->status().commit;
  connect(test.cluster, {1, 4, 5});
  test.cluster.step(test.leader, Propose{{Bytes("x")}, std::nullopt});
  test.cluster.run_for(milliseconds(500));
  CHECK(test.cluster.node(4).core->status().log_last.index == next(commit));
  CHECK(test.leader.core->status().commit == commit);
  test.cluster.run_for(seconds(30));
  CHECK(test.cluster.leader() == nullptr);
  for (const std::uint64_t id : {4u, 5u}) {
    CHECK(test.cluster.node(id).core->status().role == Role::follower);
    CHECK(test.cluster.node(id).core->next_deadline() == kNever);
  }
}

TEST_CASE("a new member votes only after it got all entries of a round within an election timeout (§4.2.1)") {
  Changing test(4);
  /// For 5 s, there is a new entry every 100 ms, and what node 4 sends arrives after `delay`.
  const auto run_with_delay = [&](Duration delay) {
    std::deque<std::pair<TimePoint, Message>> under_way;
    test.cluster.passes = [&](const Message& message) {
      if (message.route.from == NodeId{4}) under_way.emplace_back(test.cluster.now() + delay, message);
      return message.route.from != NodeId{4};
    };
    for (int i = 0; i < 50; ++i) {
      test.cluster.step(test.leader, Propose{{Bytes("x")}, std::nullopt});
      test.cluster.run_for(milliseconds(100));
      for (; !under_way.empty() && under_way.front().first <= test.cluster.now(); under_way.pop_front()) {
        test.cluster.step(test.leader, MessageReceived{under_way.front().second});
      }
    }
    connect_all(test.cluster);
  };
  REQUIRE_FALSE(change(test.cluster, test.leader, members({1, 2, 3, 4})));
  run_with_delay(milliseconds(1200));
  CHECK(test.configuration(1) == Configuration{peers({1, 2, 3}), {}, peers({4}), members({1, 2, 3, 4}), {}});
  run_with_delay(milliseconds(300));
  CHECK(test.configuration(1) == Configuration{peers({1, 2, 3, 4}), {}, {}, {}, {}});
}

TEST_CASE("a removed leader leads until its removal is committed, without counting itself, and hands over (§4.2.2)") {
  Changing test(3);
  int elections = 0;
  test.cluster.on_step = [&](const CoreNode&, const node::CoreStep& step) {
    if (step.before.role != Role::pre_candidate && step.after.role == Role::pre_candidate) ++elections;
  };
  // Nodes 1 and 2 get the last configuration. It needs a majority of the nodes 2 and 3.
  const auto is_last = [&](const Message& message) {
    const auto* append = std::get_if<AppendEntries>(&message.body);
    return message.route.to == NodeId{3} && append != nullptr && !append->entries.empty() &&
           test.configuration(1) == Configuration{peers({2, 3}), {}, {}, {}, {}};
  };
  test.cluster.holds = is_last;
  REQUIRE_FALSE(change(test.cluster, test.leader, members({2, 3})));
  test.cluster.settle();
  const LogIndex last = test.leader.core->configuration().at.index;
  CHECK(test.configuration(2) == Configuration{peers({2, 3}), {}, {}, {}, {}});
  CHECK(test.leader.core->status().role == Role::leader);
  CHECK(test.leader.core->status().commit < last);
  test.cluster.step(test.leader, Propose{{Bytes("x")}, std::nullopt});
  CHECK_FALSE(test.leader.proposal->error);
  test.cluster.holds = [](const Message&) { return false; };
  test.cluster.run_for(milliseconds(200));
  CHECK(test.cluster.leader() != nullptr);
  CHECK(test.cluster.leader() != &test.leader);
  CHECK(elections == 0);  // nobody had to wait for a timeout
  CHECK(test.leader.core->status().role == Role::follower);
  CHECK(test.leader.core->status().is_removed);
}

TEST_CASE("a removed leader whose successor does not answer steps down after an election timeout (§4.2.2)") {
  Changing test(3);
  test.cluster.passes = [](const Message& message) { return !std::holds_alternative<TimeoutNow>(message.body); };
  REQUIRE_FALSE(change(test.cluster, test.leader, members({2, 3})));
  test.cluster.run_for(milliseconds(900));
  CHECK(test.cluster.leader() == &test.leader);
  test.cluster.run_for(milliseconds(200));
  CHECK(test.cluster.leader() == nullptr);
  test.cluster.run_for(seconds(5));
  CHECK(test.cluster.leader() != nullptr);
}

TEST_CASE("a node whose removal is not committed may still lead, because the cluster may need it (§4.2.2)") {
  CoreCluster cluster(2, {}, 1);
  CoreNode& removed = cluster.node(1);
  REQUIRE(campaign(cluster, removed));
  // Only node 1 has the configuration without it. Node 2 cannot win, because its log is older.
  cluster.holds = [&](const Message& message) {
    return removed.core && message.route.to == NodeId{2} && removed.core->configuration().value.voters == peers({2}) &&
           removed.core->configuration().value.outgoing_voters.empty();
  };
  REQUIRE_FALSE(change(cluster, removed, members({2})));
  cluster.settle();
  cluster.crash(removed);
  cluster.restart(removed);
  cluster.network().clear();
  cluster.holds = [](const Message&) { return false; };
  CHECK_FALSE(campaign(cluster, cluster.node(2)));
  bool has_led = false;
  cluster.on_step = [&](const CoreNode& node, const node::CoreStep& step) {
    has_led = has_led || (node.id == removed.id && step.after.role == Role::leader);
  };
  (void)campaign(cluster, removed);
  CHECK(has_led);
  CHECK(cluster.leader() == &cluster.node(2));
  CHECK(members_in(cluster.node(2).core->configuration().value) == Configuration{peers({2}), {}, {}, {}, {}});
}

TEST_CASE("a removed node learns of it when it asks for votes, and disturbs nobody (§4.2.3)") {
  for (const bool pre_vote : {true, false}) {
    CAPTURE(pre_vote);
    CoreOptions options;
    options.pre_vote = pre_vote;
    Changing test(3, options);
    CoreNode& removed = test.cluster.node(3);
    connect(test.cluster, {1, 2});
    REQUIRE_FALSE(change(test.cluster, test.leader, members({1, 2})));
    test.cluster.run_for(seconds(1));
    const Term term = test.leader.core->status().term;
    connect_all(test.cluster);
    test.cluster.run_for(seconds(30));
    CHECK(removed.core->status().is_removed);
    CHECK(removed.core->next_deadline() == kNever);
    CHECK(test.cluster.leader() == &test.leader);
    CHECK(test.leader.core->status().term == term);
  }
}

TEST_CASE("removed nodes that ask each other for votes come to rest") {
  CoreOptions options;
  options.pre_vote = false;
  Changing test(3, options);
  REQUIRE_FALSE(change(test.cluster, test.leader, members({1})));
  test.cluster.run_for(seconds(30));
  for (const std::uint64_t id : {2u, 3u}) {
    CHECK(test.cluster.node(id).core->status().is_removed);
    CHECK(test.cluster.node(id).core->next_deadline() == kNever);
  }
}

TEST_CASE("a removed leader that restarts learns of its removal again (§4.2.3)") {
  Changing test(3);
  REQUIRE_FALSE(change(test.cluster, test.leader, members({2, 3})));
  test.cluster.run_for(seconds(5));
  REQUIRE(test.leader.core->status().is_removed);
  test.cluster.crash(test.leader);
  test.cluster.restart(test.leader);
  test.cluster.run_for(seconds(5));
  CHECK(test.leader.core->status().is_removed);
  CHECK(test.leader.core->next_deadline() == kNever);
}
