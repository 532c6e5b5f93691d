// One cluster stays one: empty nodes found no second one beside it, and two that exist do not touch each other.
#include "support/catch.hpp"
#include "support/incarnations.hpp"

#include <libraft/codec.hpp>

using namespace libraft;
using namespace libraft::test;
using std::chrono::seconds;

namespace {

constexpr Incarnation kOwnFounder{500};
constexpr Incarnation kOtherFounder{600};

Configuration founded_by(Incarnation founder) {
  return {peers({1, 2, 3}), {}, {}, {}, founder};
}

/// The first entry of a cluster.
Entry founding(Incarnation founder, std::uint64_t term) {
  std::string data;
  encode(founded_by(founder), data);
  return {{{1}, {term}}, EntryKind::configuration, Bytes(std::move(data))};
}

/// Returns node 3 with two entries of term 1. It does not know whether they are committed.
CoreNode& with_uncommitted_founder(CoreCluster& cluster) {
  CoreNode& node = cluster.node(3);
  node.disk.hard_state.term = {1};
  node.disk.entries = {founding(kOwnFounder, 1), entry(2, 1)};
  reboot(cluster, node);
  return node;
}

/// Returns true if the node reports a message of another cluster, and does nothing else.
bool refuses(CoreCluster& cluster, CoreNode& node, const MessageBody& body) {
  const CoreStatus status = node.core->status();
  const TimePoint deadline = node.core->next_deadline();
  node.refusals.clear();
  return tell(cluster, node, message_from({2, {22}, kOtherFounder}, node, body)).empty() &&
         node.refusals == std::vector{PeerRefused{{2}, {22}, PeerRefused::Reason::another_cluster}} &&
         node.core->status() == status && node.core->next_deadline() == deadline;
}

InstallSnapshot snapshot_of_other_cluster(std::uint64_t term, LogId last) {
  return {{term}, {last, {{{1}, {1}}, founded_by(kOtherFounder)}, 1, {}}, 0, Bytes("s")};
}

/// Gives the nodes the default of CoreStart.
void format_for_bootstrap(CoreCluster& cluster) {
  for (CoreNode* node : cluster.nodes()) node->bootstraps_with_majority = false;
  format_disks(cluster);
}

/// The node asks its peers whether the cluster exists, as a RaftNode does.
void probe(CoreCluster& cluster, const CoreNode& node) {
  for (const CoreNode* peer : cluster.nodes()) {
    if (peer != &node)
      cluster.network().push_back(message_from({node.id.value, node.incarnation}, *peer, ProbeRequest{}));
  }
}

}  // namespace

TEST_CASE("a node names the founder once it is committed, also in replies and after a restart") {
  CoreCluster cluster(3, {}, 1);
  format_disks(cluster);
  CoreNode& leader = cluster.node(1);
  leader.stores_founder = true;
  cluster.holds = [](const Message& message) { return std::holds_alternative<AppendEntries>(message.body); };
  REQUIRE(campaign(cluster, leader));
  const auto held = cluster.network();
  const Message question = message_from({2, {22}}, leader, ProbeRequest{});
  CHECK(leader.core->status().founder == Incarnation{});
  CHECK(tell(cluster, leader, question).at(0).route.founder == Incarnation{});
  cluster.network() = held;
  cluster.holds = [](const Message&) { return false; };
  cluster.settle();
  CHECK(leader.core->status().founder == leader.incarnation);
  reboot(cluster, leader);
  const CoreStatus before = leader.core->status();
  const Message answer{{{}, {}, {1}, {2}, leader.incarnation, {22}, leader.incarnation}, ProbeReply{{1}}};
  CHECK(tell(cluster, leader, question) == std::vector{answer});
  CHECK(leader.core->status() == before);
}

TEST_CASE("an only voter that does not know of its first commit follows no other founder") {
  CoreCluster cluster(3, {}, 1);
  CoreNode& node = cluster.node(3);
  std::string data;
  encode(Configuration{peers({3}), {}, {}, {}, kOwnFounder}, data);
  node.disk.hard_state.term = {1};
  node.disk.entries = {{{{1}, {1}}, EntryKind::configuration, Bytes(std::move(data))}};
  reboot(cluster, node);
  CHECK(refuses(cluster, node, snapshot_of_other_cluster(7, {{50}, {7}})));
}

TEST_CASE("no message of another cluster changes a node that knows its founder only from its start") {
  for (const bool is_empty : {true, false}) {
    CoreCluster cluster(3, {}, 1);
    CoreNode& node = is_empty ? cluster.node(3) : with_uncommitted_founder(cluster);
    node.disk.founder = kOwnFounder;
    reboot(cluster, node);
    const Term term{9};
    const LogId last{{9}, term};
    for (const MessageBody& body : std::vector<MessageBody>{
             PreVote{term, last}, PreVoteReply{term, term}, RequestVote{term, last}, RequestVoteReply{term},
             AppendEntries{term, {}, Entries({founding(kOtherFounder, 9)}), {1}, 0},
             AppendEntriesReply{term, false, {}, {}, {}, 0}, snapshot_of_other_cluster(9, last),
             InstallSnapshotReply{term, last}, TimeoutNow{term}, TimeoutNowReply{term}, ReadIndex{term},
             ReadIndexReply{term, 0, false, {}}}) {
      CAPTURE(is_empty, body.index());
      CHECK(refuses(cluster, node, body));
    }
  }
}

TEST_CASE("a later term of one cluster does not depose the leader of another one") {
  CoreCluster real(3, {}, 1);
  establish(real);
  CoreCluster other(3, {}, 1);
  format_disks(other);
  for (int term = 1; term <= 3; ++term) REQUIRE(campaign(other, other.node(2)));
  other.run_for(seconds(1));
  real.time_out(real.node(1));
  Message heartbeat = real.network().back();
  REQUIRE(heartbeat.route.to == NodeId{3});
  const CoreStatus before = other.node(3).core->status();
  const std::vector<Message> answers = tell(other, other.node(3), heartbeat);
  CHECK(other.node(3).core->status() == before);
  tell(real, real.node(1), answers.at(0));
  CHECK(real.node(1).core->status().role == Role::leader);
  CHECK(real.node(1).refusals.size() == 1);
}

TEST_CASE("a leader whose founder was never committed learns that it is deposed") {
  CoreOptions options;
  options.check_quorum = false;
  CoreCluster cluster(3, options, 1);
  format_disks(cluster);
  cluster.passes = [](const Message& message) { return !std::holds_alternative<AppendEntries>(message.body); };
  REQUIRE(campaign(cluster, cluster.node(1)));
  connect(cluster, {2, 3});
  REQUIRE(campaign(cluster, cluster.node(2)));
  cluster.run_for(seconds(1));
  connect(cluster, {1, 3});
  cluster.time_out(cluster.node(1));
  cluster.settle();
  CHECK(cluster.node(1).core->status().role == Role::follower);
  CHECK(cluster.node(1).refusals.empty());
}

TEST_CASE("entries of two clusters do not mix although their ids are equal") {
  CoreCluster cluster(3, {}, 1);
  CoreNode& node = with_uncommitted_founder(cluster);
  CHECK(refuses(cluster, node, AppendEntries{{2}, {{2}, {1}}, Entries({entry(3, 2)}), {}, 0}));
  CHECK(refuses(cluster, node, AppendEntries{{2}, {}, Entries({founding(kOtherFounder, 1)}), {}, 0}));
  CHECK(refuses(cluster, node, snapshot_of_other_cluster(2, {{2}, {1}})));
  // Term 1 had another leader.
  CHECK(refuses(cluster, node, AppendEntries{{1}, {}, {}, {}, 0}));
  CHECK(refuses(cluster, node, TimeoutNow{{1}}));
  // This can be a later leader of the same cluster.
  CHECK_FALSE(refuses(cluster, node, AppendEntries{{2}, {}, Entries({founding(kOtherFounder, 2)}), {}, 0}));
  CHECK(node.disk.entries == std::vector{founding(kOtherFounder, 2)});
}

TEST_CASE("an empty node follows only one of two clusters in a term") {
  CoreCluster cluster(3, {}, 1);
  CoreNode& node = cluster.node(3);
  const AppendEntries heartbeat{{1}, {}, {}, {}, 0};
  tell(cluster, node, message_from({1, {11}, kOwnFounder}, node, heartbeat));
  CHECK(refuses(cluster, node, heartbeat));
}

TEST_CASE("a snapshot is not installed if the node has joined another cluster while it was written") {
  CoreCluster cluster(3, {}, 1);
  CoreNode& node = cluster.node(3);
  tell(cluster, node, message_from({2, {22}}, node, snapshot_of_other_cluster(1, {{1}, {1}})));
  const AppendEntries append{{2}, {}, Entries({founding(kOwnFounder, 1)}), {}, 0};
  tell(cluster, node, message_from({1, {11}, kOwnFounder}, node, append));
  cluster.run_job(node);
  CHECK(node.core->status().commit == LogIndex{});
  CHECK_FALSE(std::get<InstallSnapshotReply>(cluster.network().at(0).body).installed);
}

TEST_CASE("a vote from another cluster elects nobody") {
  CoreCluster cluster(3, {}, 1);
  CoreNode& node = with_uncommitted_founder(cluster);
  cluster.time_out(node);
  tell(cluster, node, message_from({2, {22}, kOtherFounder}, node, PreVoteReply{{1}, {2}, true}));
  CHECK(node.core->status().role == Role::pre_candidate);
}

TEST_CASE("an empty node that is told that its cluster exists founds none, and joins it") {
  for (const std::size_t size : {1u, 3u}) {
    CoreCluster cluster(size, {}, 1);
    for (CoreNode* node : cluster.nodes()) node->cluster_exists = true;
    format_disks(cluster);
    cluster.holds = [](const Message&) { return true; };
    CHECK_FALSE(cluster.elect());
    CHECK(cluster.network().empty());
    CHECK(cluster.node(1).core->status().awaits_cluster);
    CHECK(cluster.node(1).core->status().term == Term{});
  }
  CoreCluster cluster(3, {}, 1);
  cluster.node(3).cluster_exists = true;
  establish(cluster);
  CHECK_FALSE(cluster.node(3).core->status().awaits_cluster);
  cluster.crash(cluster.node(1));
  CHECK(campaign(cluster, cluster.node(3)));
}

TEST_CASE("a node that awaits its cluster grants nothing to an empty candidate, and keeps its term") {
  CoreCluster cluster(3, {}, 1);
  CoreNode& node = cluster.node(3);
  node.cluster_exists = true;
  reboot(cluster, node);
  CHECK_FALSE(grants(cluster, node, {2}, PreVote{{1}, {}}));
  CHECK_FALSE(grants(cluster, node, {2}, RequestVote{{1}, {}}));
  CHECK(node.core->status().term == Term{});
  CHECK(grants(cluster, node, {2}, RequestVote{{2}, {{1}, {1}}}));
}

TEST_CASE("only a committed founder makes an empty node await the cluster") {
  const std::vector<std::pair<MessageBody, bool>> cases{{PreVoteReply{{7}, {}}, true},
                                                        {PreVote{{2}, {{1}, {1}}}, true},
                                                        {AppendEntries{{1}, {}, {}, {1}, 0}, true},
                                                        {AppendEntries{{1}, {}, {}, {}, 0}, false}};
  for (const auto& [body, is_proof] : cases) {
    CAPTURE(body.index(), is_proof);
    CoreCluster cluster(3, {}, 1);
    CoreNode& node = cluster.node(3);
    tell(cluster, node, message_from({2, {22}}, node, body));
    CHECK_FALSE(node.core->status().awaits_cluster);
    tell(cluster, node, message_from({2, {22}, kOtherFounder}, node, body));
    CHECK(node.core->status().awaits_cluster == is_proof);
  }
}

TEST_CASE(
    "an empty candidate gives up when it learns of the cluster, and takes neither term nor removal from a probe") {
  for (const bool pre_vote : {true, false}) {
    CoreOptions options;
    options.pre_vote = pre_vote;
    CoreCluster cluster(3, options, 1);
    CoreNode& node = cluster.node(3);
    cluster.time_out(node);
    CoreStatus expected = node.core->status();
    tell(cluster, node, message_from({2, {22}, kOwnFounder}, node, PreVoteReply{{7}, {}, false, true}));
    expected.role = Role::follower;
    expected.awaits_cluster = true;
    CHECK(node.core->status() == expected);
  }
}

TEST_CASE("a majority of empty nodes founds no cluster beside a survivor") {
  for (const std::size_t size : {3u, 5u}) {
    for (const bool has_restarted : {true, false}) {
      for (const bool pre_vote : {true, false}) {
        CAPTURE(size, has_restarted, pre_vote);
        CoreOptions options;
        options.pre_vote = pre_vote;
        CoreCluster cluster(size, options, 1);
        CoreNode& survivor = cluster.node(2);
        survivor.stores_founder = true;
        establish(cluster);
        if (has_restarted) reboot(cluster, survivor);
        for (CoreNode* node : cluster.nodes()) {
          if (node == &survivor) continue;
          cluster.replace_disk(*node);
          probe(cluster, *node);
        }
        CHECK_FALSE(cluster.elect());
        for (const CoreNode* node : cluster.nodes()) CHECK(node->core->status().awaits_cluster == (node != &survivor));
      }
    }
  }
}

TEST_CASE("a majority of a placed group that never committed anything can still found it") {
  CoreCluster cluster(3, {}, 1);
  format_disks(cluster);
  cluster.passes = [](const Message& message) {
    const auto* append = std::get_if<AppendEntries>(&message.body);
    return append == nullptr || append->entries.empty();
  };
  REQUIRE(campaign(cluster, cluster.node(1)));
  for (const std::uint64_t id : {2u, 3u}) probe(cluster, cluster.node(id));
  cluster.time_out(cluster.node(1));
  cluster.settle();
  cluster.crash(cluster.node(1));
  connect_all(cluster);
  CHECK(cluster.elect());
}

TEST_CASE("a bootstrap needs the votes of all first voters, and raises no term while one is missing") {
  for (const bool pre_vote : {true, false}) {
    CAPTURE(pre_vote);
    CoreOptions options;
    options.pre_vote = pre_vote;
    CoreCluster cluster(5, options, 1);
    format_for_bootstrap(cluster);
    connect(cluster, {1, 2, 3, 4});
    CHECK_FALSE(cluster.elect());
    for (const CoreNode* node : cluster.nodes()) CHECK(node->core->status().term == Term{});
    connect_all(cluster);
    REQUIRE(campaign(cluster, cluster.node(1)));
    for (const Peer& voter : cluster.node(1).core->committed_configuration().value.voters)
      CHECK(voter.incarnation == cluster.node(voter.id.value).incarnation);
    cluster.crash(cluster.node(1));
    cluster.crash(cluster.node(2));
    CHECK(cluster.elect());
  }
}

TEST_CASE("a first voter with one entry prevents a second bootstrap, although it knows of no commit") {
  CoreCluster cluster(3, {}, 1);
  format_for_bootstrap(cluster);
  with_uncommitted_founder(cluster);
  CHECK_FALSE(campaign(cluster, cluster.node(1)));
  CHECK(cluster.node(1).core->status().log_last == LogId{});
}

TEST_CASE("a voter that was empty at the pre-vote must still vote for the bootstrap") {
  CoreCluster cluster(3, {}, 1);
  format_for_bootstrap(cluster);
  cluster.passes = [](const Message& message) {
    return message.route.to != NodeId{3} || !std::holds_alternative<RequestVote>(message.body);
  };
  CHECK_FALSE(campaign(cluster, cluster.node(1)));
  CHECK(cluster.node(1).core->status().role == Role::candidate);
}

TEST_CASE("seven empty voters that campaign at once elect a leader in the first term") {
  CoreCluster cluster(7, {}, 1);
  format_for_bootstrap(cluster);
  for (CoreNode* node : cluster.nodes()) cluster.time_out(*node);
  cluster.settle();
  CHECK(cluster.node(1).core->status().role == Role::leader);
  CHECK(cluster.node(1).core->status().term == Term{1});
}
