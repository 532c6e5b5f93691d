// Which web pages may read the admin endpoints of a node and of a host.
#include "support/catch.hpp"
#include "support/host_cluster.hpp"
#include "support/raw_client.hpp"

#include <libraft/admin/host_pages.hpp>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

namespace libraft::test::web_pages {
namespace {

using readable::test::RawReply;

/// The pages of a host and those of one of its nodes, each on a port. Their only member is kv1.example.
struct Served : hosts::HostCluster {
  Served() {
    REQUIRE_FALSE(start(setup_alone()).create({{1}}));
    REQUIRE(hosts::count_up(*running[1], 1) == "1");
    node = running[1]->group({1});
    const AdminOptions options{.url_of = [](const Peer&) { return std::string("http://KV1.example:9080"); }};
    of_node = std::make_unique<AdminPages>(*node, options);
    of_host = std::make_unique<HostPages>(*running[1], options);
    const http::HttpServerOptions server{.allowed_origins = {{"https", "proxy.example", 443}}};
    node_port = of_node->serve(server).value();
    host_port = of_host->serve(server).value();
  }

  /// Returns the replies of all endpoints that the live views poll.
  [[nodiscard]] std::vector<RawReply> poll(const std::string& name, const std::string& headers) const {
    std::vector<RawReply> replies;
    for (const char* path : {"/raft/status", "/explain", "/metrics"})
      replies.push_back(get(node_port, path, name, headers));
    for (const char* path : {"/raft/groups", "/raft/overview", "/metrics", "/raft/status?group=1"})
      replies.push_back(get(host_port, path, name, headers));
    return replies;
  }
  [[nodiscard]] static RawReply get(std::uint16_t port, const std::string& path, const std::string& name,
                                    const std::string& headers) {
    readable::test::RawClient client(port);
    return client.ask("GET " + path + " HTTP/1.1\r\nHost: " + name + "\r\n" + headers + "\r\n").value_or(RawReply{});
  }

  std::shared_ptr<RaftNode> node;
  std::unique_ptr<AdminPages> of_node;
  std::unique_ptr<HostPages> of_host;
  std::uint16_t node_port = 0;
  std::uint16_t host_port = 0;
};

}  // namespace

TEST_CASE_METHOD(Served, "only a page with an origin that a live view can have may read the endpoints") {
  const auto check = [this](const std::string& origin, const std::string& granted) {
    CAPTURE(origin);
    for (const RawReply& reply : poll("10.0.0.2:9080", "Origin: " + origin + "\r\n")) {
      CHECK(reply.status == 200);
      CHECK(reply.header("Access-Control-Allow-Origin") == granted);
      CHECK(reply.header("Vary") == "Origin");
    }
    const auto headers = of_node->respond("GET", "/raft/status", {}, {}, false, origin).headers;
    return headers.back().first == "Access-Control-Allow-Origin";
  };
  for (const char* origin : {"http://localhost:1", "http://127.0.0.3:1", "http://[::1]:1", "https://kv1.example:1"})
    CHECK(check(origin, origin));
  // Only a server knows its allowed origins and the header Host.
  for (const char* origin : {"http://10.0.0.2:9081", "https://proxy.example"}) CHECK_FALSE(check(origin, origin));
  for (const char* origin :
       {"https://page.example", "http://proxy.example", "http://10.0.0.3:9080", "null", "http://127.0.0.1.page.example",
        "http://kv1.example.page.example", "http://localhost.page.example"}) {
    CHECK_FALSE(check(origin, ""));
  }
  for (const RawReply& reply : poll("localhost", "")) CHECK(reply.header("Access-Control-Allow-Origin").empty());
}

TEST_CASE_METHOD(Served, "under an unknown domain name, the endpoints answer programs but no browser") {
  for (const RawReply& reply : poll("page.example:9080", "User-Agent: Prometheus/3.0\r\nAccept: */*\r\n"))
    CHECK(reply.status == 200);
  for (const char* sign : {"Accept-Language: en\r\n", "Accept-Language:\r\n", "Origin: http://page.example\r\n",
                           "Referer: http://page.example/\r\n", "Sec-Fetch-Site: same-origin\r\n"}) {
    CAPTURE(sign);
    for (const RawReply& reply : poll("page.example:9080", sign)) CHECK(reply.status == 403);
    CHECK(get(host_port, "/livez", "page.example", sign).status == 200);
    for (const char* name : {"kv1.example:9080", "KV1.example.", "proxy.example", "10.0.0.1", "[::1]:1", "kv1"}) {
      CAPTURE(name);
      for (const RawReply& reply : poll(name, sign)) CHECK(reply.status == 200);
      for (const std::uint16_t port : {node_port, host_port}) CHECK(get(port, "/ui", name, sign).status == 200);
    }
  }
}

}  // namespace libraft::test::web_pages
