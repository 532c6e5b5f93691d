#include "download.hpp"

#include "support/catch.hpp"

#include <libraft/http/http.hpp>

#include <atomic>
#include <chrono>
#include <string>

TEST_CASE("a download asks again for a piece that the node had no thread or no room for") {
  namespace http = libraft::http;
  std::atomic<int> requests{0};
  http::HttpServer server({});
  server.route("POST", "/raft/backup",
               [](const http::HttpRequest&) { return http::json_reply(200, R"({"id":"a","size":5})"); });
  server.route("POST", "/raft/backup/piece", [&requests](const http::HttpRequest&) {
    const int number = ++requests;
    if (number == 1) return http::error_reply(503, "overloaded", "No thread.");
    return number == 2 ? http::error_reply(500, "reply_dropped", "No room.") : http::json_reply(200, "12345");
  });
  REQUIRE_FALSE(server.start());
  raftctl::Node node;
  node.url = "http://127.0.0.1:" + std::to_string(server.port());
  raftctl::Download download(raftctl::Cluster(node.url, std::chrono::seconds(60)), node, false);
  CHECK(download.next_piece() == "12345");
  CHECK(download.is_complete());
}
