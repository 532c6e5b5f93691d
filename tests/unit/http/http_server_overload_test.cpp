// HttpServer while clients use up its memory for replies, its threads or its connections.
#include <libraft/http/http_server.hpp>

#include "echo_server.hpp"
#include "support/catch.hpp"
#include "support/raw_client.hpp"
#include "threads/thread_pool.hpp"

#include <atomic>
#include <chrono>
#include <future>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

namespace libraft::http::test {
namespace {

constexpr std::size_t kHugeBytes = 16u << 20;  // more than the buffers of a socket take
constexpr std::size_t kLargeBytes = 100'000;

RawReply answer_to(const HttpServer& server, const std::string& method_and_path) {
  return RawClient(server.port()).ask(method_and_path + " HTTP/1.1\r\n\r\n").value_or(RawReply{});
}

/// A client that does not read has taken the whole budget for replies.
struct ServerWithSlowReader {
  ServerWithSlowReader() {
    const auto large = [](const HttpRequest&, const HttpAnswer& answer) {
      answer(json_reply(200, std::string(kLargeBytes, '1')));
    };
    server.route("GET", "/huge", [this](const HttpRequest&, const HttpAnswer& answer) {
      answer(json_reply(200, std::string(kHugeBytes, '1')));
      has_answered.open();
    });
    server.route("GET", "/large", large);
    server.route("POST", "/large", large);
    server.route_with_priority("GET", "/metrics", large);
    server.route("GET", "/small", [](const HttpRequest&) { return json_reply(200, "1"); });
    server.route("GET", "/lazy", [this](const HttpRequest&, const HttpAnswer& answer) {
      answer(lazy_reply(kLargeBytes, [this] { return json_reply(200, std::to_string(++made)); }));
    });
    REQUIRE_FALSE(server.start());
    REQUIRE(slow.emplace(server.port()).send("GET /huge HTTP/1.1\r\n\r\n"));
    REQUIRE(has_answered.passed());
  }

  Gate has_answered;
  std::atomic<int> made = 0;
  HttpServer server{{.replies_bytes_max = kHugeBytes / 2, .limits = limits({.write_timeout = std::chrono::hours(1)})}};
  std::optional<RawClient> slow;
};

}  // namespace

TEST_CASE_METHOD(ServerWithSlowReader, "HttpServer refuses large replies while unread ones fill their budget") {
  const RawReply read = answer_to(server, "GET /large");
  CHECK(read.status == 503);
  CHECK(read.body.starts_with(R"({"ok":false,"error":"overloaded")"));
  const RawReply change = answer_to(server, "POST /large");
  CHECK(change.status == 500);
  CHECK(change.body.starts_with(R"({"ok":false,"error":"reply_dropped")"));
  CHECK(answer_to(server, "GET /lazy").status == 503);
  CHECK(made == 0);
  CHECK(answer_to(server, "GET /small").body == "1");
  CHECK(answer_to(server, "GET /metrics").body.size() == kLargeBytes);

  CHECK(slow->receive().value_or(RawReply{}).body.size() == kHugeBytes);  // alone, it may exceed the budget
  CHECK(slow->ask("GET /large HTTP/1.1\r\n\r\n").value_or(RawReply{}).body.size() == kLargeBytes);
  CHECK(slow->ask("GET /lazy HTTP/1.1\r\n\r\n").value_or(RawReply{}).body == "1");
}

TEST_CASE_METHOD(ServerWithSlowReader, "a client that leaves gives back its part of the budget for replies") {
  slow.reset();
  CHECK(holds_soon([&] { return answer_to(server, "GET /large").body.size() == kLargeBytes; }));
}

TEST_CASE("HttpServer makes a large lazy reply where it may block, and answers 500 if that throws") {
  const auto where = [] { return json_reply(200, threads::ThreadPool::must_not_block() ? "protocol" : "beside"); };
  HttpServer server(quick_options());
  server.route("GET", "/small", [&](const HttpRequest&, const HttpAnswer& answer) { answer(lazy_reply(10, where)); });
  server.route("GET", "/large",
               [&](const HttpRequest&, const HttpAnswer& answer) { answer(lazy_reply(kLargeBytes, where)); });
  server.route("GET", "/throw", [](const HttpRequest&, const HttpAnswer& answer) {
    answer(lazy_reply(kLargeBytes, []() -> HttpReply { throw std::runtime_error("secret"); }));
  });
  REQUIRE_FALSE(server.start());
  CHECK(answer_to(server, "GET /small").body == "protocol");
  CHECK(answer_to(server, "GET /throw").status == 500);
  CHECK(answer_to(server, "GET /large").body == "beside");
}

TEST_CASE("a route with priority answers while clients use up all handlers and all connections") {
  Gate entered;  // these outlive the server
  Gate may_answer;
  std::promise<HttpAnswer> asked;
  HttpServer server(
      {.connections_max = 1,
       .threads_max = 1,
       .limits = limits({.crowd_idle_timeout = std::chrono::hours(1), .head_timeout = std::chrono::hours(1)})});
  server.route("GET", "/wait", [&](const HttpRequest&) {
    entered.open();
    may_answer.passed();
    return json_reply(200, "1");
  });
  server.route_with_priority("GET", "/livez", [](auto&, const HttpAnswer& answer) { answer(json_reply(200, "2")); });
  server.route_with_priority("GET", "/readyz", [&](auto&, HttpAnswer answer) { asked.set_value(std::move(answer)); });
  REQUIRE_FALSE(server.start());
  RawClient waiting(server.port());
  REQUIRE(waiting.send("GET /wait HTTP/1.1\r\n\r\n"));
  REQUIRE(entered.passed());
  RawClient slow_probe(server.port());
  REQUIRE(slow_probe.send("GET /readyz HTTP/1.1\r\n\r\n"));
  const HttpAnswer answer = asked.get_future().get();

  std::vector<RawClient> silent;
  silent.reserve(300);
  while (silent.size() < 300) REQUIRE(silent.emplace_back(server.port()).is_connected());  // more than the reserve
  CHECK(silent.front().receive().value_or(RawReply{}).status == 503);
  CHECK(silent.front().is_ended());
  const RawReply live = answer_to(server, "GET /livez?verbose");
  CHECK(live.body == "2");
  CHECK(live.header("Connection") == "close");
  CHECK(answer_to(server, "POST /livez").status == 503);
  CHECK(answer_to(server, "GET /wait").status == 503);

  answer(json_reply(200, "3"));
  CHECK(slow_probe.receive().value_or(RawReply{}).body == "3");
  may_answer.open();
  CHECK(waiting.receive().value_or(RawReply{}).body == "1");
}

}  // namespace libraft::http::test
