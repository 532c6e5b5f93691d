#include <libraft/http/cluster_search.hpp>

#include "http_transport/sighting.hpp"
#include "support/catch.hpp"

#include <libraft/http/http_server.hpp>
#include <libraft/http/node_names.hpp>

#include <fmt/format.h>

#include <string>

namespace {

/// The node n1 on the port 9080, which a cluster may also know as node-8080.
libraft::http::SearchOptions named_node() {
  libraft::http::SearchOptions options;
  options.display_name = "n1";
  options.other_name = "node-8080";
  options.self = {"n1", "http://127.0.0.1:9080"};
  return options;
}

std::string members_page(int cluster, const std::string& member) {
  return fmt::format(R"({{"members":[{{{}}}],"cluster":"{:016x}"}})", member, cluster);
}

std::string name_in(const std::string& member, const libraft::http::SearchOptions& options = named_node()) {
  return libraft::http::read_sighting(options, members_page(1, member), "{}").value().own_name;
}

/// Serves the two pages that a search reads.
struct PretendedPeer {
  PretendedPeer(const std::string& members, const std::string& status) {
    using libraft::http::HttpRequest;
    using libraft::http::json_reply;
    server.route("GET", "/raft/members", [members](const HttpRequest&) { return json_reply(200, members); });
    server.route("GET", "/raft/status", [status](const HttpRequest&) { return json_reply(200, status); });
    REQUIRE_FALSE(server.start());
  }
  [[nodiscard]] libraft::http::NamedMember member() const {
    return {"", fmt::format("http://127.0.0.1:{}", server.port())};
  }

  libraft::http::HttpServer server{{}};
};

}  // namespace

TEST_CASE("a node finds itself among the members by its name or by the id of its name") {
  CHECK(name_in(R"("id":"n1","name":"n1")") == "n1");
  CHECK(name_in(fmt::format(R"("id":"?","name":"{:016x}")", libraft::http::node_id_of("n1").value)) == "n1");
  CHECK(name_in(R"("id":"n2","name":"n2")").empty());
}

TEST_CASE("a node takes the name of its port only if the display name or the URL is its own too") {
  CHECK(name_in(R"("id":"n1","name":"node-8080","raftUrl":"http://10.0.0.1:9080")") == "node-8080");
  CHECK(name_in(R"("id":"node-8080","name":"node-8080","raftUrl":"http://localhost:9080")") == "node-8080");
  CHECK(name_in(R"("id":"node-8080","name":"node-8080","raftUrl":"http://10.0.0.1:9080")").empty());
}

TEST_CASE("pages that name no cluster are no sighting") {
  for (const char* page : {"", "[]", R"({"members":[]})", R"({"cluster":"1"})", R"({"cluster":"1","members":7})"}) {
    CHECK_FALSE(libraft::http::read_sighting(named_node(), page, page));
  }
}

TEST_CASE("a search ignores empty nodes, and prefers a cluster that lists the node and then one with a leader") {
  const PretendedPeer empty(members_page(1, R"("id":"n1")"), R"({"lastLogIndex":0})");
  const PretendedPeer foreign(members_page(2, R"("id":"n7")"), R"({"lastLogIndex":5,"leaderId":"n7"})");
  const PretendedPeer outdated(members_page(3, R"("id":"n1")"), R"({"lastLogIndex":5,"leaderId":""})");
  const PretendedPeer running(members_page(4, R"("id":"n1")"), R"({"lastLogIndex":5,"leaderId":"n2"})");
  libraft::http::SearchOptions options = named_node();
  std::vector<std::uint64_t> chosen;
  for (const PretendedPeer* peer : {&empty, &foreign, &outdated, &running}) {
    options.peers.push_back(peer->member());
    libraft::http::ClusterSearch search(options);
    search.ask(std::chrono::seconds(60));
    const libraft::http::Sighting* const best = search.best({3});
    chosen.push_back(best == nullptr ? 0 : best->cluster.value);
  }
  CHECK(chosen == std::vector<std::uint64_t>{0, 2, 3, 4});
}

TEST_CASE("only a wanted cluster lists the node, also after a recovery has renewed its id") {
  libraft::http::SearchOptions options = named_node();
  options.clusters = {{0x1'0000'0001}};
  CHECK(name_in(R"("id":"n1")", options).empty());
  options.clusters.push_back({0xffff'ffff});
  CHECK(name_in(R"("id":"n1")", options) == "n1");
}
