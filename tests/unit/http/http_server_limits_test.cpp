// Each limit of HttpServer: what is refused or ended, and what goes on.
#include <libraft/http/http_server.hpp>

#include "echo_server.hpp"
#include "support/catch.hpp"
#include "support/raw_client.hpp"

#include <array>
#include <atomic>
#include <chrono>
#include <future>
#include <string>
#include <vector>

namespace {

using namespace libraft::http;
using namespace std::string_literals;
using libraft::http::test::EchoServer;
using libraft::http::test::Gate;
using libraft::http::test::kBodyMax;
using libraft::http::test::limits;
using libraft::http::test::put;
using libraft::http::test::quick_options;
using libraft::http::test::RawClient;
using libraft::http::test::RawReply;

TEST_CASE("HttpServer limits the size of the headers") {
  EchoServer echo;
  RawClient client(echo.server.port());
  std::string request = "GET /get HTTP/1.1\r\n";
  while (request.size() < 40'000) request += "X-Filler: " + std::string(100, 'x') + "\r\n";
  client.send(request);
  const auto refused = client.receive().value_or(RawReply{});
  CHECK(refused.status == 431);
  CHECK(refused.body.starts_with(R"({"ok":false,"error":"head_too_large")"));
  CHECK(refused.header("Connection") == "close");
  CHECK(client.is_ended());
  RawClient endless(echo.server.port());
  endless.send(std::string(50'000, 'a'));  // a line without an end
  CHECK(endless.receive().value_or(RawReply{}).status == 431);
  CHECK(endless.is_ended());
  CHECK(echo.calls == 0);
}

TEST_CASE("HttpServer closes idle connections") {
  HttpServerOptions options = quick_options();
  options.limits = limits({.idle_timeout = std::chrono::milliseconds(50)});
  EchoServer echo(options);
  RawClient idle(echo.server.port());
  CHECK(idle.is_ended());
}

TEST_CASE("HttpServer closes idle connections sooner while most connections are in use") {
  HttpServerOptions options = quick_options();
  options.connections_max = 2;
  options.limits = limits({.idle_timeout = std::chrono::hours(1), .crowd_idle_timeout = std::chrono::milliseconds(50)});
  EchoServer echo(options);
  RawClient first(echo.server.port());
  CHECK(first.ask(put("hello")).value_or(RawReply{}).body == "hello");  // half of them are not most of them
  RawClient second(echo.server.port());
  CHECK(second.is_ended());
}

TEST_CASE("HttpServer closes connections that send a request too slowly") {
  HttpServerOptions options = quick_options();
  using std::chrono::milliseconds;
  options.limits = limits({.head_timeout = milliseconds(50), .body_timeout = milliseconds(50)});
  EchoServer echo(options);
  RawClient slow_line(echo.server.port());
  slow_line.send("GET /g");
  CHECK(slow_line.receive().value_or(RawReply{}).status == 408);
  CHECK(slow_line.is_ended());
  RawClient slow_head(echo.server.port());
  slow_head.send("GET /get HTTP/1.1\r\nHost: ");
  CHECK(slow_head.receive().value_or(RawReply{}).status == 408);
  CHECK(slow_head.is_ended());
  RawClient slow_body(echo.server.port());
  slow_body.send("PUT /set HTTP/1.1\r\nContent-Length: 5\r\n\r\nhel");
  const auto too_slow = slow_body.receive();
  REQUIRE(too_slow);
  CHECK(too_slow->status == 408);
  CHECK(too_slow->header("Connection") == "close");
  CHECK(too_slow->body == R"({"ok":false,"error":"request_timeout","message":"The request did not arrive in time."})");
  CHECK(slow_body.is_ended());
  CHECK(echo.calls == 0);
}

TEST_CASE("HttpServer serves requests despite many idle and slow connections") {
  HttpServerOptions options = quick_options();
  EchoServer echo(options);
  std::vector<RawClient> crowd;
  for (int i = 0; i < 100; ++i) {
    crowd.emplace_back(echo.server.port());
    REQUIRE(crowd.back().is_connected());
    if (i % 2 == 0) crowd.back().send("PUT /set HTTP/1.1\r\nContent-Le");
  }
  RawClient client(echo.server.port());
  for (int round = 0; round < 20; ++round) {
    for (std::size_t slow = 0; slow < crowd.size(); slow += 2) crowd[slow].send("n");
    CHECK(client.ask(put("hello")).value_or(RawReply{}).body == "hello");
    CHECK(echo.ask(put("again")).body == "again");  // on a new connection
  }
}

TEST_CASE("HttpServer answers 503 if too many handlers block") {
  HttpServerOptions options = quick_options();
  options.threads_max = 2;
  Gate may_answer;  // outlives the server
  std::array<Gate, 2> entered;
  std::atomic<std::size_t> calls = 0;
  HttpServer server(options);
  server.route("GET", "/wait", [&](const HttpRequest&) {
    if (const std::size_t call = calls++; call < entered.size()) entered[call].open();
    may_answer.passed();
    return json_reply(200, "1");
  });
  REQUIRE_FALSE(server.start());
  RawClient first(server.port());
  RawClient second(server.port());
  const std::string request = "GET /wait HTTP/1.1\r\n\r\n";
  REQUIRE((first.send(request) && second.send(request)));
  for (Gate& gate : entered) REQUIRE(gate.passed());
  RawClient third(server.port());
  const auto refused = third.ask(request);
  REQUIRE(refused);
  CHECK(refused->status == 503);
  CHECK(refused->body.starts_with(R"({"ok":false,"error":"overloaded")"));
  may_answer.open();
  for (RawClient* const client : {&first, &second}) CHECK(client->receive().value_or(RawReply{}).status == 200);
  CHECK(third.ask(request).value_or(RawReply{}).status == 200);
}

TEST_CASE("HttpServer answers 503 if all bodies together are too large") {
  HttpServerOptions options = quick_options();
  options.bodies_bytes_max = kBodyMax + 1000;  // the heads count too
  HttpServer server(options);
  std::promise<HttpAnswer> asked;
  server.route("PUT", "/keep", [&](const HttpRequest&, HttpAnswer answer) { asked.set_value(std::move(answer)); });
  server.route("PUT", "/set", [](const HttpRequest&) { return json_reply(200, "1"); });
  REQUIRE_FALSE(server.start());
  const std::string large = put(std::string(kBodyMax, 'x'));
  RawClient first(server.port());
  REQUIRE(first.send("PUT /keep" + large.substr(8)));
  HttpAnswer answer = asked.get_future().get();
  CHECK(RawClient(server.port()).ask(large).value_or(RawReply{}).status == 503);
  CHECK(RawClient(server.port()).ask(put("small")).value_or(RawReply{}).status == 200);
  answer(json_reply(200, "2"));
  answer = nullptr;
  CHECK(first.receive().value_or(RawReply{}).body == "2");
  CHECK(RawClient(server.port()).ask(large).value_or(RawReply{}).status == 200);
}

TEST_CASE("HttpServer survives a Content-Length close to 2^64") {
  EchoServer echo;
  RawClient client(echo.server.port());
  std::string head = "PUT /set HTTP/1.1\r\nContent-Length: 18446744073709551";
  head += std::to_string(616 - (head.size() + 3 + 4)) + "\r\n\r\n";  // so that head and body together have 0 bytes
  CHECK(client.ask(head).value_or(RawReply{}).status == 413);
  client.send("x");
  CHECK(client.is_ended());
  CHECK(echo.ask(put("next")).body == "next");
}

TEST_CASE("HttpServer ignores a request that goes on after it was refused") {
  HttpServerOptions options = quick_options();
  options.limits = limits({.head_timeout = std::chrono::milliseconds(50)});
  EchoServer echo(options);
  RawClient client(echo.server.port());
  const std::string request = put("hello");
  REQUIRE(client.send(request.substr(0, 30)));
  CHECK(client.receive().value_or(RawReply{}).status == 408);
  client.send(request.substr(30));
  CHECK(client.is_ended());
  CHECK(echo.calls == 0);
}

TEST_CASE("HttpServer answers 503 if too many connections are open") {
  HttpServerOptions options = quick_options();
  options.connections_max = 2;
  EchoServer echo(options);
  std::vector<RawClient> clients;
  for (int i = 0; i < 2; ++i) {
    clients.emplace_back(echo.server.port());
    CHECK(clients.back().ask(put("hello")).value_or(RawReply{}).status == 200);
  }
  RawClient refused(echo.server.port());
  const auto reply = refused.ask(put("hello"));
  REQUIRE(reply);
  CHECK(reply->status == 503);
  CHECK(reply->header("Connection") == "close");
  CHECK(reply->body == R"({"ok":false,"error":"overloaded","message":"Too many connections are open."})");
  CHECK(refused.is_ended());
}

}  // namespace
