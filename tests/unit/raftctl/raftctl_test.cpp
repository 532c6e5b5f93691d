// raftctl with nodes that only pretend, for what a healthy cluster does not show.
#include "commands.hpp"
#include "support/catch.hpp"

#include <libraft/admin/admin_pages.hpp>
#include <libraft/http/http_server.hpp>
#include <libraft/storage/memory_storage.hpp>
#include <libraft/transport/local_transport.hpp>

#include <chrono>
#include <deque>
#include <memory>
#include <string>

using namespace std::chrono_literals;
using libraft::http::error_reply;
using libraft::http::HttpReply;
using libraft::http::HttpRequest;
using libraft::http::json_reply;
using libraft::test::contains_text;
using raftctl::Arguments;
using raftctl::Cluster;
using raftctl::Failure;

namespace {

/// Serves the pages of a node, with the answers that a test gives.
struct FakeNode {
  FakeNode() {
    server.route("GET", "/raft/status", [this](const HttpRequest&) { return json_reply(200, status); });
    server.route("GET", "/raft/members", [this](const HttpRequest&) { return json_reply(200, members); });
    server.route("GET", "/explain", [](const HttpRequest&) { return json_reply(200, "n1 leads in term 1.\n"); });
    for (const char* path : {"/raft/members", "/raft/transfer"}) {
      server.route("POST", path, [this](const HttpRequest& request) {
        received += std::string(request.path) + " " + std::string(request.body) + "\n";
        const HttpReply reply = replies.front();
        if (replies.size() > 1) replies.pop_front();
        return reply;
      });
    }
    REQUIRE_FALSE(server.start());
    url = "http://127.0.0.1:" + std::to_string(server.port());
  }
  void lead() { status = R"({"nodeId":"n1","state":"leader","leaderId":"n1","peers":[]})"; }
  void follow(const std::string& leader_url) {
    status =
        R"({"nodeId":"n2","state":"follower","leaderId":"n1","peers":[{"id":"n1","raftUrl":")" + leader_url + "\"}]}";
  }

  std::string url;
  std::string status;
  std::string members = R"({"ok":true,"members":[{"id":"n1","role":"voter"}],"changing":false})";
  std::deque<HttpReply> replies;  // to changes; the last one stays
  std::string received;           // the changes
  libraft::http::HttpServer server{{}};
};

Arguments new_node() {
  Arguments given;
  given.new_node = "n4";
  given.url = "127.0.0.1:1";
  return given;
}

/// Runs a command that must fail.
template <class Command>
Failure failure_of(const Command& command) {
  try {
    (void)command();
  } catch (const Failure& failure) {
    return failure;
  }
  FAIL("the command did not fail");
  return {raftctl::kDone, ""};
}

}  // namespace

TEST_CASE("a follower leads to the leader, which gets the change until it accepts it") {
  FakeNode leader;
  FakeNode follower;
  leader.lead();
  follower.follow(leader.url);
  leader.replies = {error_reply(503, "overloaded", "Too many requests."), json_reply(202, leader.members)};
  leader.members = R"({"ok":true,"members":[{"id":"n4","role":"voter"}],"changing":false})";
  const auto report = raftctl::add(Cluster(follower.url, 20s), new_node());
  CHECK(report.text == "n4 is a voter now.\n");
  CHECK(report.exit_code == raftctl::kDone);
  const std::string request = "/raft/members {\"id\":\"n4\",\"raftUrl\":\"http://127.0.0.1:1\"}\n";
  CHECK(leader.received == request + request);
  CHECK(follower.received.empty());
}

TEST_CASE("a change that is not complete in time has another exit code than one that was refused") {
  FakeNode leader;
  leader.lead();
  leader.members = R"({"ok":true,"members":[{"id":"n1","role":"voter"}],"changing":true,"node":"01"})";
  leader.replies = {json_reply(202, leader.members)};
  const Failure late = failure_of([&] { return raftctl::add(Cluster(leader.url, 2s), new_node()); });
  CHECK(late.exit_code == raftctl::kUnknown);
  CHECK_THAT(late.what(), contains_text("may still complete it"));
  leader.replies = {error_reply(503, "no_majority", "The new members would have no majority.")};
  const Failure refused = failure_of([&] { return raftctl::add(Cluster(leader.url, 20s), new_node()); });
  CHECK(refused.exit_code == raftctl::kNotDone);
  CHECK(refused.what() == leader.url + " answered: The new members would have no majority.");
}

TEST_CASE("a change that another administrator has replaced is not sent again") {
  FakeNode leader;
  leader.lead();
  leader.replies = {json_reply(202, leader.members)};
  const Failure failure = failure_of([&] { return raftctl::add(Cluster(leader.url, 20s), new_node()); });
  CHECK(failure.exit_code == raftctl::kNotDone);
  CHECK_THAT(failure.what(), contains_text("another one came first"));
  CHECK(leader.received == "/raft/members {\"id\":\"n4\",\"raftUrl\":\"http://127.0.0.1:1\"}\n");
}

TEST_CASE("a change without waiting ends when the cluster has begun it") {
  FakeNode leader;
  leader.lead();
  leader.replies = {json_reply(202, leader.members)};
  Arguments given = new_node();
  given.waits_not = true;
  CHECK_THAT(raftctl::add(Cluster(leader.url, 20s), given).text, contains_text("as soon as n4 runs"));
}

TEST_CASE("a handover that perhaps failed is not repeated") {
  FakeNode leader;
  leader.lead();
  leader.replies = {error_reply(503, "unavailable", "It was not in time.")};
  const Failure failure = failure_of([&] { return raftctl::transfer(Cluster(leader.url, 20s), {}); });
  CHECK(failure.exit_code == raftctl::kUnknown);
  CHECK(leader.received == "/raft/transfer {}\n");
}

TEST_CASE("a leader that does not answer at its URL is named") {
  FakeNode follower;
  follower.follow("http://127.0.0.1:1");
  const Failure failure = failure_of([&] { return raftctl::add(Cluster(follower.url, 2s), new_node()); });
  CHECK(failure.exit_code == raftctl::kNotDone);
  CHECK_THAT(failure.what(), contains_text("n1 leads, but does not answer at http://127.0.0.1:1. Name a URL"));
}

TEST_CASE("the status tells whether a node is down or only its pages cannot be reached") {
  FakeNode leader;
  leader.status = R"({"nodeId":"n1","state":"leader","term":7,"commitIndex":9,"lastApplied":8,"mayFail":1,)"
                  R"("release":"0.14.0","dataBytes":1536,"freeBytes":1048576,)"
                  R"("clusterVersion":9,"newestClusterVersion":9,"peers":[)"
                  R"({"id":"n2","answers":true,"newestClusterVersion":10,"newestStateMachineVersion":1,)"
                  R"("holdsVersions":true},{"id":"n3","answers":false}]})";
  leader.members =
      R"({"members":[{"id":"n1","role":"voter","raftUrl":"http://a"},)"
      R"({"id":"n2","role":"voter","raftUrl":"http://127.0.0.1:1"},{"id":"n3","role":"voter","raftUrl":""}]})";
  const auto report = raftctl::show_status(Cluster(leader.url, 20s), {});
  CHECK(report.text ==
        "NODE  STATE        TERM  COMMITTED  APPLIED  URL                 VERSION       RELEASE  DATA     FREE\n"
        "n1    leader       7     9          8        http://a            9             0.14.0   1.5 KiB  1.0 MiB\n"
        "n2    unreachable                            http://127.0.0.1:1  10/1 (holds)\n"
        "n3    unreachable\n"
        "\n"
        "The cluster has version 9.\n"
        "n2 answers the leader, but its admin endpoints cannot be reached from here.\n"
        "n3 at  is not a URL.\n"
        "n1 leads in term 1.\n");
  CHECK_THAT(
      report.json,
      contains_text(R"({"leaderId":"n1","mayFail":1,"clusterVersion":9,"stateMachineVersion":0,"nodes":[{"id":"n1",)"));
  CHECK_THAT(
      report.json,
      contains_text(
          R"({"id":"n2","role":"voter","raftUrl":"http://127.0.0.1:1","state":"unreachable","newestClusterVersion":10,)"));
}

TEST_CASE("the status names the step for a member of a release before 0.13.0") {
  FakeNode leader;
  leader.status = R"({"nodeId":"n1","state":"leader","clusterVersion":8,"newestClusterVersion":8})";
  CHECK(raftctl::show_status(Cluster(leader.url, 20s), {})
            .text.ends_with("\nn1 supports only version 8, as a release before 0.13.0 does. Stop all nodes of that "
                            "release, and upgrade them together.\n"));
}

TEST_CASE("the status shows the repairs, abstentions and founding risks of all nodes") {
  FakeNode leader;
  FakeNode damaged;
  leader.lead();
  damaged.status =
      R"({"nodeId":"n2","state":"follower","repair":"entry 7 is damaged",)"
      R"("abstention":"it lost entry 9","foundingRisk":"it would found a cluster",)"
      R"("problems":[{"kind":"repairing","member":"n2","cause":"n2 repairs its data.","advice":"Wait."}]})";
  leader.members =
      R"({"members":[{"id":"n1","role":"voter"},{"id":"n2","role":"voter","raftUrl":")" + damaged.url + R"("}]})";
  const auto report = raftctl::show_status(Cluster(leader.url, 20s), {});
  CHECK_THAT(report.text, contains_text("\nn2    repairing  "));
  CHECK_THAT(report.text, contains_text("\nn2 repairs its data. Wait.\nn1 leads in term 1.\n"));
  CHECK(raftctl::explain(Cluster(leader.url, 20s), {}).exit_code == raftctl::kNotDone);
  CHECK_THAT(report.json, contains_text(R"("repair":"entry 7 is damaged","abstention":"it lost entry 9",)"
                                        R"("foundingRisk":"it would found a cluster")"));
}

TEST_CASE("each command fails if the endpoints or the members belong to different clusters") {
  FakeNode leader;
  FakeNode other;
  leader.lead();
  other.status = R"({"nodeId":"n2","state":"leader","leaderId":"n2","peers":[]})";
  leader.members = R"({"members":[{"id":"n1","role":"voter"},{"id":"n2","role":"voter","raftUrl":")" + other.url +
                   R"("}],"cluster":"0a","founder":"01"})";
  other.members = GENERATE(R"({"cluster":"0b"})", R"({"cluster":"0a","founder":"02"})");
  Arguments given = new_node();
  given.node = "n1";
  given.file = "never-written";
  for (const auto command :
       {raftctl::show_members, raftctl::explain, raftctl::add, raftctl::remove, raftctl::replace, raftctl::cancel,
        raftctl::transfer, raftctl::take_snapshots, raftctl::back_up, raftctl::verify}) {
    const Failure both = failure_of([&] { return command(Cluster(leader.url + "," + other.url, 20s), given); });
    CHECK_THAT(both.what(), contains_text("The endpoints belong to different clusters:"));
    const Failure one = failure_of([&] { return command(Cluster(leader.url, 20s), given); });
    CHECK_THAT(one.what(), contains_text(", and not to n2 of the cluster 0a (bootstrap id 01)."));
    CHECK((both.exit_code == raftctl::kNotDone && one.exit_code == raftctl::kNotDone));
  }
  CHECK_THAT(failure_of([&] { return raftctl::explain(Cluster(leader.url, 20s), {}); }).what(),
             contains_text("n1 leads in term 1."));
  const auto report = raftctl::show_status(Cluster(leader.url, 20s), {});
  CHECK(report.exit_code == raftctl::kNotDone);
  CHECK_THAT(report.text, contains_text("\nn2    mismatch  "));
  CHECK(leader.received + other.received == "");
}

TEST_CASE("an empty node belongs to no other cluster, whatever id it has") {
  FakeNode leader;
  FakeNode empty;
  leader.lead();
  leader.members = R"({"members":[{"id":"n1","role":"voter"}],"cluster":"0a"})";
  empty.status = R"({"nodeId":"n4","state":"follower","lastLogIndex":0})";
  empty.members = R"({"members":[],"cluster":"0b"})";
  CHECK(raftctl::show_status(Cluster(empty.url + "," + leader.url, 20s), {}).exit_code == raftctl::kDone);
}

TEST_CASE("pages that forbid changes say who can allow them") {
  struct NoState final : libraft::StateMachine {
    void apply(libraft::ApplyBatch&) override {}
    std::unique_ptr<libraft::SnapshotTask> begin_snapshot() override { return libraft::snapshot_of({}); }
    std::error_code restore(libraft::SnapshotReader&) override { return {}; }
  };
  const libraft::LocalNetwork network;
  libraft::NodeOptions options;
  options.cluster = {1};
  options.id = {1};
  libraft::Components components;
  components.storage = libraft::memory_storage();
  components.transport = network.endpoint({1});
  components.state_machine = std::make_unique<NoState>();
  options.bootstrap.emplace().voters = {{{1}, "localhost:1"}};
  const auto node = libraft::RaftNode::create(options, std::move(components)).value();
  const libraft::AdminPages pages(*node);
  libraft::http::HttpServer server{{}};
  pages.install(server);
  REQUIRE_FALSE(server.start());
  REQUIRE_FALSE(node->start());
  REQUIRE(node->wait_leader(20s));

  const Cluster cluster("localhost:" + std::to_string(server.port()), 20s);
  CHECK(raftctl::explain(cluster, {}).text ==
        "node 1 leads in term 1.\nThere is only one voter. If it fails, the cluster stops serving requests.\n");
  const std::string reason = "These admin endpoints do not change the cluster. The service can allow changes";
  for (const auto command : {raftctl::add, raftctl::transfer}) {
    const Failure failure = failure_of([&] { return command(cluster, new_node()); });
    CHECK(failure.exit_code == raftctl::kNotDone);
    CHECK_THAT(failure.what(), contains_text(reason));
  }
  const auto report = raftctl::take_snapshots(cluster, {});
  CHECK(report.exit_code == raftctl::kNotDone);
  CHECK_THAT(report.text, contains_text(reason));
}
