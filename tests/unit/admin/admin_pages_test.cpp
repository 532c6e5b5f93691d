// The pages of nodes that run.
#include "admin/replies.hpp"
#include "support/catch.hpp"
#include "support/host_cluster.hpp"

#include <libraft/admin/admin_pages.hpp>
#include <libraft/storage/memory_storage.hpp>
#include <libraft/transport/local_transport.hpp>

#include <chrono>
#include <future>
#include <memory>
#include <string>
#include <vector>

using namespace libraft;
using namespace std::chrono_literals;
using http::HttpReply;
using test::contains_text;

namespace {

struct NoState final : StateMachine {
  void apply(ApplyBatch&) override {}
  std::unique_ptr<SnapshotTask> begin_snapshot() override { return snapshot_of({}); }
  std::error_code restore(SnapshotReader&) override { return {}; }
};

/// Three nodes in this process. The pages belong to the leader.
struct Nodes {
  Nodes() {
    std::vector<Peer> voters;
    for (std::uint64_t id = 1; id <= 3; ++id) voters.push_back({{id}, "host-" + std::to_string(id) + ":7000"});
    for (const Peer& self : voters) {
      NodeOptions options;
      options.cluster = {1};
      options.id = self.id;
      options.bootstrap.emplace().voters = voters;
      Components components;
      components.storage = memory_storage();
      components.transport = network.endpoint(self.id);
      components.state_machine = std::make_unique<NoState>();
      nodes.push_back(RaftNode::create(options, std::move(components)).value());
    }
    for (const auto& node : nodes) REQUIRE_FALSE(node->start());
    for (const auto& node : nodes) {
      const auto found = node->wait_leader(20s);
      REQUIRE(found);
      leader = found->value;
    }
    REQUIRE(node(leader).propose(Bytes("x")));
    // That commit needs only a majority, and the third node may still be joining.
    for (const auto& node : nodes)
      REQUIRE(test::hosts::comes_true([&node] { return AdminPages(*node).respond("GET", "/readyz").status == 200; }));
  }
  RaftNode& node(std::uint64_t id) { return *nodes[id - 1]; }
  [[nodiscard]] std::uint64_t follower() const { return leader % 3 + 1; }

  LocalNetwork network;
  std::vector<std::unique_ptr<RaftNode>> nodes;
  std::uint64_t leader = 0;
};

}  // namespace

TEST_CASE("one offset converts between the address of a member and the URL of its pages") {
  const AdminOptions options = admin::with_defaults({.port_offset = 1000});
  CHECK(options.url_of({{1}, "10.0.0.1:7000"}) == "http://10.0.0.1:8000");
  CHECK(options.url_of({{1}, "n1@[::1]:7001"}) == "http://[::1]:8001");
  CHECK(options.url_of({{1}, "10.0.0.1:65000"}).empty());
  CHECK(options.url_of({{1}, ""}).empty());
  CHECK(options.address_of("4", "https://kv4:8004") == "kv4:7004");
  CHECK(admin::with_defaults({.port_offset = -1}).url_of({{1}, "kv1:7000"}) == "http://kv1:6999");
  CHECK(admin::with_defaults({}).url_of({{1}, "kv1:7000"}) == "http://kv1:7000");
}

TEST_CASE("the pages refuse a new member whose URL has no Raft port at the offset") {
  Nodes cluster;
  const AdminPages pages(cluster.node(cluster.leader), {.changes = AdminChanges::everyone, .port_offset = 1000});
  CHECK_THAT(pages.respond("GET", "/raft/members").body, contains_text(R"("raftUrl":"http://host-2:8000")"));
  const HttpReply reply = pages.respond("POST", "/raft/members", "", R"({"id":"4","raftUrl":"http://host-4:80"})");
  CHECK(reply.status == 400);
  CHECK_THAT(reply.body, contains_text("the Raft port +1000."));
}

TEST_CASE("the pages show a cluster that works") {
  Nodes cluster;
  const AdminPages pages(cluster.node(cluster.leader));
  const HttpReply metrics = pages.respond("GET", "/metrics");
  CHECK(metrics.status == 200);
  CHECK(metrics.content_type == "text/plain; version=0.0.4; charset=utf-8");
  CHECK_THAT(metrics.body, contains_text("\nlibraft_is_leader 1\n"));
  // The first proposal was counted before the second one was answered.
  REQUIRE(cluster.node(cluster.leader).propose(Bytes("y")));
  CHECK(pages.respond("GET", "/metrics").body.find("\nlibraft_commit_seconds_count 0\n") == std::string::npos);
  CHECK(pages.respond("GET", "/livez").body == "ok\n");
  CHECK(pages.respond("GET", "/readyz").body == "ok\n");
  CHECK(pages.respond("GET", "/readyz", "verbose").body ==
        "[+]node ok\n[+]storage ok\n[+]member ok\n[+]progress ok\n[+]leader ok\n[+]data ok\n[+]vote ok\nreadyz check "
        "passed\n");
  CHECK_THAT(pages.respond("GET", "/explain", "entry=1").body,
             contains_text("node " + std::to_string(cluster.leader) + " leads in term "));
  CHECK_THAT(pages.respond("GET", "/explain", "entry=1").body, contains_text("Entry 1 is committed and applied.\n"));
  for (const char* entry : {"one", "0", "1x", ""}) {
    CHECK(pages.respond("GET", "/explain", "entry=" + std::string(entry)).status == 400);
  }
  CHECK_THAT(pages.respond("GET", "/raft/status").body, contains_text(R"("state":"leader")"));
  const HttpReply live = pages.respond("GET", "/ui");
  CHECK(live.content_type == "text/html; charset=utf-8");
  CHECK(live.body.starts_with("<!doctype html>"));
  CHECK(live.body.ends_with("</html>\n"));
  CHECK(pages.respond("GET", "/raft").status == 404);
  CHECK(pages.respond("PUT", "/metrics").status == 405);
}

TEST_CASE("a node that stops is alive, but not ready") {
  Nodes cluster;
  const std::uint64_t follower = cluster.follower();
  const AdminPages pages(cluster.node(follower));
  REQUIRE_FALSE(cluster.node(follower).stop());
  CHECK(pages.respond("GET", "/livez").status == 200);
  const HttpReply ready = pages.respond("GET", "/readyz");
  CHECK(ready.status == 503);
  CHECK_THAT(ready.body, contains_text("[-]node failed: it is stopped\n"));
  CHECK_THAT(ready.body, contains_text("readyz check failed\n"));
}

TEST_CASE("a node that lacks data is not ready") {
  Nodes cluster;
  const std::uint64_t follower = cluster.follower();
  AdminOptions options;
  options.timeout = 100ms;
  const AdminPages pages(cluster.node(follower), options);
  REQUIRE(AdminPages(cluster.node(follower)).respond("GET", "/readyz").status == 200);
  for (std::uint64_t other = 1; other <= 3; ++other) {
    if (other != follower) REQUIRE_FALSE(cluster.node(other).stop());
  }
  CHECK(pages.respond("GET", "/readyz").status == 503);
}

TEST_CASE("the pages hand leadership over, and remove and add members") {
  Nodes cluster;
  const std::uint64_t follower = cluster.follower();
  AdminOptions options;
  options.timeout = 20s;
  options.changes = AdminChanges::everyone;
  const AdminPages old_leader(cluster.node(cluster.leader), options);
  const AdminPages new_leader(cluster.node(follower), options);
  const std::string name = std::to_string(follower);
  CHECK(new_leader.respond("POST", "/raft/transfer", "", "{}").status == 409);
  CHECK(old_leader.respond("POST", "/raft/transfer", "", R"({"to":"zwei"})").status == 400);
  REQUIRE(old_leader.respond("POST", "/raft/transfer", "", R"({"to":")" + name + "\"}").status == 200);
  REQUIRE(cluster.node(follower).propose(Bytes("y")));

  const std::string removed = std::to_string(cluster.leader);
  const HttpReply without = new_leader.respond("DELETE", "/raft/members", "id=" + removed);
  CHECK(without.status == 200);
  CHECK(without.body.find("\"id\":\"" + removed + "\"") == std::string::npos);
  CHECK(new_leader.respond("POST", "/raft/members", "", R"({"id":"9","raftUrl":"http://host-9:7000","role":"learner"})")
            .status == 200);
  const auto learners = cluster.node(follower).status().configuration.learners;
  REQUIRE(learners.size() == 1);
  CHECK(learners.front() == Peer{{9}, "host-9:7000"});
}

TEST_CASE("the pages let a node save a snapshot") {
  Nodes cluster;
  AdminOptions options;
  options.timeout = 20s;
  options.changes = AdminChanges::everyone;
  RaftNode& node = cluster.node(cluster.leader);
  const std::uint64_t applied = node.status().applied.value;
  const HttpReply reply = AdminPages(node, options).respond("POST", "/raft/snapshot");
  CHECK(reply.status == 200);
  const std::uint64_t saved = node.status().snapshot.index.value;
  CHECK(saved >= applied);
  CHECK(reply.body == R"({"ok":true,"snapshotIndex":)" + std::to_string(saved) + "}");
  REQUIRE_FALSE(node.stop());
  CHECK(AdminPages(node, options).respond("POST", "/raft/snapshot").status == 503);
}

TEST_CASE("the pages refuse changes unless the program allows them") {
  Nodes cluster;
  AdminOptions options;
  const AdminPages read_only(cluster.node(cluster.leader));
  for (const char* page : {"/raft/transfer", "/raft/members", "/raft/snapshot", "/raft/forget-clients",
                           "/raft/attributes", "/raft/options"}) {
    CHECK_THAT(read_only.respond("POST", page, "", "{}").body, contains_text("read_only"));
  }
  options.changes = AdminChanges::local_only;
  const AdminPages local(cluster.node(cluster.leader), options);
  CHECK_THAT(local.respond("POST", "/raft/transfer", "", "{}").body, contains_text("not_local"));
  CHECK(local.respond("GET", "/raft/members").status == 200);
  CHECK(local.respond("DELETE", "/raft/members", "id=x", "", true).status == 400);  // allowed, but x is no number
}

TEST_CASE("the pages refuse a change that they could misread") {
  Nodes cluster;
  AdminOptions options{std::make_shared<http::NodeNames>(), AdminChanges::everyone, 20s};
  for (std::uint64_t id = 1; id <= 3; ++id) options.names->add({id}, "n" + std::to_string(id));
  RaftNode& node = cluster.node(cluster.leader);
  const AdminPages pages(node, options);
  for (const char* fields : {R"("id":4)", R"("id":"N3")", R"("id":"n4\nn1 leads")", R"("id":"n4 ")", R"("id":"a/b")",
                             R"("id":"n4","replaces":3)", R"("id":"n4","replaces":"N3")",
                             R"("id":"n4","Replaces":"n3")", R"("id":"n4","role":true)"}) {
    CAPTURE(fields);
    CHECK(pages.respond("POST", "/raft/members", "", std::string(R"({"raftUrl":"h:1",)") + fields + "}").status == 400);
  }
  for (const char* body : {R"({"to":3})", R"({"To":"n3"})", R"({"to":"N3"})", "[]", "3"}) {
    CAPTURE(body);
    CHECK(pages.respond("POST", "/raft/transfer", "", body).status == 400);
  }
  CHECK(pages.respond("DELETE", "/raft/members", "id=").status == 400);
  CHECK_THAT(pages.respond("DELETE", "/raft/members", "id=N3").body, contains_text(R"(is no member, but \"n3\" is)"));
  const HttpReply stranger = pages.respond("DELETE", "/raft/members", "id=n9");
  CHECK(stranger.status == 200);
  CHECK_THAT(stranger.body,
             contains_text(R"("changed":false,"message":"\"n9\" is no member, so nothing has changed.")"));
  CHECK(node.status().configuration.voters.size() == 3);

  const char* const added = R"({"id":"4","raftUrl":"host-4:7000","role":"Learner","replaces":null})";
  CHECK(pages.respond("POST", "/raft/members", "", added).status == 200);
  CHECK(node.status().configuration.learners == std::vector<Peer>{{{4}, "host-4:7000"}});
}

TEST_CASE("the pages give a member another address only if it has left the old one") {
  Nodes cluster;
  RaftNode& node = cluster.node(cluster.leader);
  const auto add = [&node](std::uint64_t id, std::chrono::milliseconds timeout) {
    const AdminPages pages(node, {.changes = AdminChanges::everyone, .timeout = timeout});
    return pages.respond("POST", "/raft/members", "", R"({"raftUrl":"other:1","id":")" + std::to_string(id) + "\"}");
  };
  const std::vector<Peer> before = node.status().configuration.voters;
  for (const std::uint64_t id : {cluster.follower(), cluster.leader}) {
    const HttpReply reply = add(id, 100ms);
    CHECK(reply.status == 409);
    CHECK_THAT(reply.body, contains_text("is already a member, and answers at http://host-" + std::to_string(id)));
  }
  CHECK(node.status().configuration.voters == before);

  REQUIRE_FALSE(cluster.node(cluster.follower()).stop());
  CHECK(add(cluster.follower(), 20s).status == 200);
  CHECK(std::ranges::count(node.status().configuration.voters, "other:1", &Peer::address) == 1);
}

TEST_CASE("the pages accept a further replacement while one waits") {
  Nodes cluster;
  RaftNode& node = cluster.node(cluster.leader);
  const AdminPages pages(node, {.changes = AdminChanges::everyone, .timeout = 200ms});
  std::size_t waiting = 0;
  for (std::uint64_t id = 1; id <= 3; ++id) {
    if (id == cluster.leader) continue;
    const std::string joiner = std::to_string(id + 3);
    const std::string body =
        R"({"id":")" + joiner + R"(","raftUrl":"h:)" + joiner + R"(","replaces":")" + std::to_string(id) + "\"}";
    CHECK(pages.respond("POST", "/raft/members", "", body).status == 202);
    ++waiting;
    REQUIRE(test::hosts::comes_true([&] { return node.status().configuration.learners.size() == waiting; }));
  }
}

TEST_CASE("the pages refuse to alter a replacement that waits, and cancel it as a whole") {
  Nodes cluster;
  RaftNode& node = cluster.node(cluster.leader);
  const AdminPages pages(node, {.changes = AdminChanges::everyone, .timeout = 20s});
  const std::string leaving = std::to_string(cluster.follower());
  const std::string replacement = R"({"id":"4","raftUrl":"host-4:7000","replaces":")" + leaving + "\"}";
  CHECK_THAT(pages.respond("POST", "/raft/cancel").body, contains_text("nothing_to_cancel"));
  auto waiting =
      std::async(std::launch::async, [&] { return pages.respond("POST", "/raft/members", "", replacement); });
  REQUIRE(test::hosts::comes_true([&] { return node.status().configuration.goal.has_value(); }));

  const std::string reason = "A change in progress replaces node " + leaving + " by node 4";
  for (const std::string& id : {std::string("4"), std::to_string(cluster.leader)}) {
    CHECK_THAT(pages.respond("DELETE", "/raft/members", "id=" + id).body, contains_text(reason));
  }
  for (const char* body : {R"({"id":"4","raftUrl":"h:4","role":"learner"})", R"({"id":"5","raftUrl":"h:5"})",
                           R"({"id":"5","raftUrl":"h:5","replaces":"4"})"}) {
    CAPTURE(body);
    CHECK_THAT(pages.respond("POST", "/raft/members", "", body).body, contains_text(reason));
  }
  CHECK(AdminPages(node).respond("POST", "/raft/cancel").status == 403);
  CHECK(pages.respond("POST", "/raft/cancel").status == 200);
  CHECK_THAT(waiting.get().body, contains_text(R"("error":"cancelled")"));
  CHECK(test::hosts::comes_true([&] { return !node.status().configuration.goal; }));
  CHECK(node.status().configuration.voters.size() == 3);
}

TEST_CASE("the pages refuse a request that is meant for another cluster") {
  Nodes cluster;
  const AdminPages pages(cluster.node(cluster.leader), {.changes = AdminChanges::everyone});
  CHECK(pages.respond("GET", "/raft/status", "cluster=0000000000000001").status == 200);
  const HttpReply reply = pages.respond("DELETE", "/raft/members", "id=1&cluster=0000000000000002");
  CHECK(reply.status == 409);
  CHECK_THAT(reply.body, contains_text("This node belongs to the cluster 0000000000000001."));
}
