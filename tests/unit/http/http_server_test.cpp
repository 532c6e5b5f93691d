#include <libraft/error.hpp>
#include <libraft/http/http_server.hpp>

#include "echo_server.hpp"
#include "support/catch.hpp"
#include "support/raw_client.hpp"

#include <chrono>
#include <future>
#include <random>
#include <string>
#include <thread>
#include <vector>

namespace {

using namespace libraft::http;
using namespace std::string_literals;
using libraft::http::test::EchoServer;
using libraft::http::test::Gate;
using libraft::http::test::kBodyMax;
using libraft::http::test::put;
using libraft::http::test::quick_options;
using libraft::http::test::RawClient;
using libraft::http::test::RawReply;

TEST_CASE("HttpServer passes a request to the handler for its path and method") {
  EchoServer echo;
  const RawReply reply = echo.ask("GET /get?key=a=b&x=%20+ HTTP/1.1\r\nHost: x\r\n\r\n");
  CHECK(reply.status == 200);
  CHECK(reply.body == "key=a=b&x=  ");
  CHECK(reply.header("Content-Type") == "application/json");
  CHECK(reply.header("X-Raft-Index") == "7");
  CHECK(echo.ask("GET http://host:80/get?q HTTP/1.1\r\nHost: x\r\n\r\n").body == "q");
  CHECK(echo.ask(put("hello")).body == "hello");
  CHECK(echo.ask("DELETE /thing HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\n\r\nabc").body == "abc");
  CHECK(echo.ask("DELETE /thing HTTP/1.1\r\nHost: x\r\n\r\n").body.empty());
  const RawReply own_error = echo.ask("GET /thing HTTP/1.1\r\nHost: x\r\n\r\n");
  CHECK(own_error.status == 404);
  CHECK(own_error.body == "{}");
}

TEST_CASE("HttpServer refuses a malformed query, also if the path does not use it") {
  EchoServer echo;
  for (const std::string query : {"x=%zz", "%zz", "x=%ff", "x=%4", "key=a&key=b"}) {
    for (const std::string line : {"GET /get?", "DELETE /thing?", "GET /thing?"}) {
      CHECK(echo.refused(400, line + query + " HTTP/1.1\r\n\r\n").body.find("bad_query") != std::string::npos);
    }
  }
  CHECK(echo.calls == 0);
}

TEST_CASE("HttpServer serves many requests on one connection, also pipelined ones") {
  EchoServer echo;
  RawClient client(echo.server.port());
  std::string together;
  for (int i = 0; i < 50; ++i)
    together += put("body " + std::to_string(i)) + "GET /get?" + std::to_string(i) + " HTTP/1.1\r\n\r\n";
  REQUIRE(client.send(together));
  for (int i = 0; i < 50; ++i) {
    CHECK(client.receive().value_or(RawReply{}).body == "body " + std::to_string(i));
    CHECK(client.receive().value_or(RawReply{}).body == std::to_string(i));
  }
}

TEST_CASE("HttpServer answers HEAD as GET without the body") {
  EchoServer echo;
  RawClient client(echo.server.port());
  REQUIRE(client.send("HEAD /get?abc HTTP/1.1\r\n\r\nGET /get?next HTTP/1.1\r\n\r\n"));
  const auto head = client.receive(false);
  REQUIRE(head);
  CHECK(head->status == 200);
  CHECK(head->header("Content-Length") == "3");
  CHECK(client.receive().value_or(RawReply{}).body == "next");
}

TEST_CASE("HttpServer answers 404 for unknown paths and 405 with Allow for unsupported methods") {
  EchoServer echo;
  echo.refused(404, "GET / HTTP/1.1\r\n\r\n");
  echo.refused(404, "GET /get/ HTTP/1.1\r\n\r\n");
  echo.refused(404, "GET /g%65t HTTP/1.1\r\n\r\n");
  echo.refused(404, "GET /%0A%00 HTTP/1.1\r\n\r\n");
  echo.refused(404, "PUT /other HTTP/1.1\r\nContent-Length: 2\r\n\r\n{}");
  CHECK(echo.refused(405, "POST /set HTTP/1.1\r\nContent-Length: 2\r\n\r\n{}").header("Allow") == "PUT");
  CHECK(echo.refused(405, "GET /set HTTP/1.1\r\n\r\n").header("Allow") == "PUT");
  CHECK(echo.refused(405, "OPTIONS /get HTTP/1.1\r\n\r\n").header("Allow") == "GET, HEAD");
  CHECK(echo.refused(405, "PATCH /thing HTTP/1.1\r\n\r\n").header("Allow") == "DELETE, GET, HEAD");
  CHECK(echo.refused(405, "TRACE /set HTTP/1.1\r\n\r\n").header("Allow") == "PUT");
  CHECK(echo.calls == 0);
}

TEST_CASE("HttpServer answers an unknown method with 405 or 404, and does not take the body for a request") {
  EchoServer echo;
  for (const auto& [status, line] : {std::pair(405, "BREW /set?x HTTP/1.1"), std::pair(405, "get /set HTTP/1.1"),
                                     std::pair(405, "M-SEARCH http://host/set HTTP/1.1"),
                                     std::pair(404, "BREW /pot HTTP/1.1"), std::pair(404, "BREW * HTTP/1.1")}) {
    CAPTURE(line);
    RawClient client(echo.server.port());
    const auto reply = client.ask(line + "\r\nHost: x\r\nContent-Length: 21\r\n\r\nGET /get HTTP/1.1\r\n\r\n"s);
    REQUIRE(reply);
    CHECK(reply->status == status);
    CHECK(reply->header("Allow") == (status == 405 ? "PUT" : ""));
    CHECK(reply->body.starts_with(R"({"ok":false,"error":")"));
    CHECK(client.ask(put("next")).value_or(RawReply{}).body == "next");
  }
  CHECK(echo.calls == 5);
}

TEST_CASE("HttpServer refuses bodies with an unclear length and closes the connection") {
  EchoServer echo;
  const auto refused = [&](int status, const std::string& request) {
    CAPTURE(request.substr(0, 200));
    RawClient client(echo.server.port());
    const auto reply = client.ask(request);
    REQUIRE(reply);
    CHECK(reply->status == status);
    CHECK(reply->header("Connection") == "close");
    CHECK(reply->body.starts_with(R"({"ok":false,"error":")"));
    CHECK(client.is_ended());
  };
  const std::string line = "PUT /set HTTP/1.1\r\nHost: x\r\n";
  refused(400, line + "Transfer-Encoding: chunked\r\nContent-Length: 5\r\n\r\n5\r\nhello\r\n0\r\n\r\n");
  refused(501, line + "Transfer-Encoding: gzip, chunked\r\n\r\n");
  refused(415, line + "Content-Encoding: gzip\r\nContent-Length: 5\r\n\r\nhello");
  refused(400, line + "Content-Length: 5\r\nContent-Length: 5\r\n\r\nhello");
  refused(400, line + "Content-Length: 5\r\nContent-Length: 6\r\n\r\nhello");
  refused(400, line + "Content-Length: -1\r\n\r\nhello");
  refused(400, line + "Content-Length: +5\r\n\r\nhello");
  refused(400, line + "Content-Length: 0x5\r\n\r\nhello");
  refused(400, line + "Content-Length: 5, 5\r\n\r\nhello");
  refused(413, line + "Content-Length: 100001\r\n\r\n");
  refused(413, line + "Content-Length: 18446744073709551616\r\n\r\n");
  refused(413, line + "Expect: 100-continue\r\nContent-Length: 100001\r\n\r\n");
  refused(400, "GET /get HTTP/1.1\r\nContent-Length: 5\r\n\r\nhello");
  CHECK(echo.calls == 0);
}

TEST_CASE("HttpServer accepts bodies up to its limit and answers larger ones with 413") {
  EchoServer echo;
  CHECK(echo.ask(put(std::string(kBodyMax, 'x'))).body.size() == kBodyMax);
  RawClient client(echo.server.port());
  client.send(put(std::string(kBodyMax * 2, 'x')));  // the server does not read the body
  CHECK(client.receive().value_or(RawReply{}).status == 413);
}

TEST_CASE("HttpServer refuses changes that come from a web page of another site") {
  EchoServer echo;
  const std::string head = "POST /set HTTP/1.1\r\nHost: 127.0.0.1:81\r\nContent-Length: 2\r\n";
  CHECK(echo.refused(403, head + "Origin: http://evil.example\r\n\r\n{}").header("Connection") == "close");
  echo.refused(403, "DELETE /set HTTP/1.1\r\nOrigin: http://evil.example\r\n\r\n");
  echo.refused(403, head + "Origin:\r\n\r\n{}");
  echo.refused(405, head + "Origin: http://127.0.0.1:81\r\n\r\n{}");
  echo.refused(405, head + "\r\n{}");
  CHECK(echo.ask("GET /get?x HTTP/1.1\r\nOrigin: http://evil.example\r\n\r\n").status == 200);
}

TEST_CASE("a web page is from another site unless its URL has the address of the server") {
  for (const char* host : {"127.0.0.1:9081", "localhost:9081", "[::1]:9081", "10.0.0.1"}) {
    CAPTURE(host);
    CHECK_FALSE(may_be_forged("", host));
    CHECK_FALSE(may_be_forged("http://"s + host, host));
    CHECK(may_be_forged("http://"s + host + "0", host));
    CHECK(may_be_forged("https://"s + host, host));
    CHECK(may_be_forged("null", host));
  }
  CHECK(may_be_forged("http://node.example:9081", "node.example:9081"));  // its owner can change the address
  CHECK(may_be_forged("http://127.0.0.1", ""));
}

TEST_CASE("HttpServer shows no data to a client that uses a domain name of another site") {
  HttpServerOptions options = quick_options();
  options.allowed_origins = {{"https", "proxy.example", 443}};
  EchoServer echo(options);
  for (const std::string host : {"page.example:8081", "Page.Example.", "127.0.0.1.page.example", "a.proxy.example"}) {
    CAPTURE(host);
    const std::string end = " HTTP/1.1\r\nHost: " + host + "\r\n\r\n";
    CHECK(echo.refused(403, "GET /get?q" + end).body.contains("unknown_host"));
    CHECK(echo.refused(403, "GET http://" + host + "/get?q HTTP/1.1\r\nHost: localhost\r\n\r\n").status == 403);
  }
  CHECK(echo.calls == 0);
  for (const std::string host : {"10.0.0.1:80", "[::1]:80", "LocalHost.", "a.localhost", "n1", "Proxy.example:8000"}) {
    CAPTURE(host);
    CHECK(echo.ask("GET /get?q HTTP/1.1\r\nHost: " + host + "\r\n\r\n").body == "q");
  }
}

TEST_CASE("HttpServer opens no port to other machines without TLS, unless that is allowed") {
  for (const char* address : {"0.0.0.0", "::", "203.0.113.1"}) {
    CAPTURE(address);
    libraft::http::HttpServer server({.address = address});
    CHECK(server.start() == libraft::errc::invalid_options);
    CHECK(server.error_detail().contains("`allow_insecure`"));
  }
  libraft::http::HttpServer allowed({.address = "203.0.113.1", .allow_insecure = true});
  CHECK(allowed.start() == std::errc::address_not_available);
}

TEST_CASE("HttpServer sends 100 Continue if the client expects it") {
  EchoServer echo;
  RawClient client(echo.server.port());
  const auto go_on = client.ask("PUT /set HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 5\r\n\r\n");
  REQUIRE(go_on);
  CHECK(go_on->status == 100);
  CHECK(client.ask("hello").value_or(RawReply{}).body == "hello");
}

TEST_CASE("HttpServer answers a request without a body at once") {
  EchoServer echo;
  CHECK(echo.ask("PUT /set HTTP/1.1\r\nHost: x\r\n\r\n").body.empty());
  CHECK(echo.ask("PUT /set HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n").status == 200);
  CHECK(echo.calls == 2);
}

TEST_CASE("HttpServer refuses invalid HTTP and continues to serve other connections") {
  EchoServer echo;
  for (const std::string trash :
       {"\r\n \r\n\r\n", "GARBAGE\r\n\r\n", "GET\r\n\r\n", "GET /get HTTP/9.9\r\n\r\n", "FOO /get HTTP/9.9\r\n\r\n",
        "F{}O /get HTTP/1.1\r\n\r\n", "GET /get HTTP/1.1 x\r\n\r\n"}) {
    CAPTURE(trash);
    RawClient client(echo.server.port());
    const auto reply = client.ask(trash);
    REQUIRE(reply);
    CHECK(reply->status == 400);
    CHECK(reply->body.starts_with(R"({"ok":false,"error":"bad_request")"));
    CHECK(reply->header("Connection") == "close");
    CHECK(client.is_ended());
  }
  RawClient pipelined(echo.server.port());
  REQUIRE(pipelined.send(put("hello") + "TRASH that is no request\r\n\r\n" + put("never")));
  CHECK(pipelined.receive().value_or(RawReply{}).body == "hello");
  CHECK(pipelined.receive().value_or(RawReply{}).status == 400);
  CHECK(pipelined.is_ended());
  CHECK(echo.calls == 1);
  CHECK(echo.refused(404, "GET /nowhere HTTP/1.1\r\n\r\n").header("Connection") == "keep-alive");
}

TEST_CASE("HttpServer survives randomly damaged requests") {
  HttpServerOptions options = quick_options();
  options.connections_max = 512;  // enough for all rounds at the same time
  EchoServer echo(options);
  std::mt19937_64 random(4711);
  const auto below = [&](std::size_t bound) { return static_cast<std::size_t>(random() % bound); };
  const std::string request =
      put("hello", "Accept: */*\r\nExpect: 1\r\n") + "GET /get?key=%41&b=+ HTTP/1.1\r\nRange: bytes=0-1\r\n\r\n";
  for (int round = 0; round < 300; ++round) {
    std::string damaged = request;
    for (std::size_t hits = 1 + below(4); hits > 0; --hits) {
      const std::size_t at = below(damaged.size());
      if (below(2) == 0) damaged[at] = static_cast<char>(below(256));
      if (below(3) == 0) damaged.erase(at, below(8));
      if (below(3) == 0) damaged.insert(at, damaged.substr(below(damaged.size()), below(40)));
      if (damaged.empty()) damaged = " ";
    }
    RawClient client(echo.server.port());
    client.send(damaged);  // the client then disconnects without reading the answer
  }
  CHECK(echo.ask(put("still here")).body == "still here");
}

TEST_CASE("HttpServer answers 500 if a handler throws, without the message") {
  EchoServer echo;
  const RawReply reply = echo.refused(500, "GET /throw HTTP/1.1\r\n\r\n");
  CHECK((reply.head + reply.body).find("secret") == std::string::npos);
}

TEST_CASE("HttpServer::start fails if the port is in use") {
  HttpServerOptions options = quick_options();
  options.address = libraft::readable::test::own_address();
  EchoServer first(options);
  options.port = first.server.port();
  HttpServer second(options);
  CHECK(second.start() == std::errc::address_in_use);
  CHECK(second.port() == 0);
  first.server.stop();
  CHECK_FALSE(second.start());  // the port is free again at once
  CHECK(second.port() == options.port);
}

TEST_CASE("HttpServer::start fails for an invalid address") {
  HttpServerOptions options = quick_options();
  options.address = "no.such.host.invalid";
  HttpServer server(options);
  CHECK(server.start() == std::errc::invalid_argument);
}

TEST_CASE("HttpServer listens only on its address") {
  HttpServerOptions options = quick_options();
  options.address = "127.0.0.77";
  EchoServer echo(options);
  CHECK(RawClient(echo.server.port(), "127.0.0.77").is_connected());
  CHECK_FALSE(RawClient(echo.server.port(), "127.0.0.78").is_connected());
}

TEST_CASE("HttpServer::stop works before start, right after it, and twice") {
  HttpServer never_started(quick_options());
  never_started.stop();
  for (int i = 0; i < 20; ++i) {
    HttpServer server(quick_options());
    REQUIRE_FALSE(server.start());
    server.stop();
    server.stop();
  }
}

TEST_CASE("HttpServer::stop waits for running handlers and closes idle connections") {
  Gate entered;  // outlives the server, whose handler uses it
  Gate may_answer;
  HttpServer server(quick_options());
  server.route("GET", "/wait", [&](const HttpRequest&) {
    entered.open();
    may_answer.passed();
    return json_reply(200, "\"late\"");
  });
  REQUIRE_FALSE(server.start());
  RawClient idle(server.port());
  RawClient asking(server.port());
  REQUIRE(asking.send("GET /wait HTTP/1.1\r\n\r\n"));
  REQUIRE(entered.passed());
  std::thread stopper([&] { server.stop(); });
  CHECK(idle.is_ended());  // while the other request is still being served
  may_answer.open();
  CHECK(asking.receive().value_or(RawReply{}).body == "\"late\"");
  CHECK(asking.is_ended());
  stopper.join();
}

TEST_CASE("a handler of HttpServer can answer later, on any thread, and only once") {
  HttpServer server(quick_options());
  std::vector<std::thread> threads;
  server.route("GET", "/later", [&](const HttpRequest& request, HttpAnswer answer) {
    threads.emplace_back([answer = std::move(answer), body = "\"" + request.query.begin()->first + "\""] {
      answer(json_reply(200, body));
      answer(json_reply(500, "\"again\""));
    });
  });
  REQUIRE_FALSE(server.start());
  RawClient client(server.port());
  std::string requests;
  for (int i = 0; i < 20; ++i) requests += "GET /later?" + std::to_string(i) + " HTTP/1.1\r\n\r\n";
  REQUIRE(client.send(requests));
  for (int i = 0; i < 20; ++i) {
    CHECK(client.receive().value_or(RawReply{}).body == "\"" + std::to_string(i) + "\"");
  }
  server.stop();
  for (std::thread& thread : threads) thread.join();
}

TEST_CASE("HttpServer answers 500 if a handler forgets the request") {
  HttpServer server(quick_options());
  server.route("GET", "/forget", [](const HttpRequest&, const HttpAnswer&) {});
  REQUIRE_FALSE(server.start());
  RawClient client(server.port());
  for (int i = 0; i < 2; ++i) CHECK(client.ask("GET /forget HTTP/1.1\r\n\r\n").value_or(RawReply{}).status == 500);
}

TEST_CASE("HttpServer::stop waits for an answer that comes later") {
  HttpServer server(quick_options());
  std::promise<HttpAnswer> asked;
  server.route("GET", "/later", [&](const HttpRequest&, HttpAnswer answer) { asked.set_value(std::move(answer)); });
  REQUIRE_FALSE(server.start());
  RawClient client(server.port());
  REQUIRE(client.send("GET /later HTTP/1.1\r\n\r\n"));
  HttpAnswer answer = asked.get_future().get();
  auto stopped = std::async(std::launch::async, [&] { server.stop(); });
  CHECK(stopped.wait_for(std::chrono::milliseconds(50)) == std::future_status::timeout);
  answer(json_reply(200, "1"));
  answer = nullptr;
  CHECK(client.receive().value_or(RawReply{}).body == "1");
  CHECK(client.is_ended());
  stopped.get();
}

TEST_CASE("error_reply says what is certain after an error of a node") {
  const auto check = [](const HttpReply& reply, int status, const std::string& word) {
    CHECK(reply.status == status);
    CHECK(reply.body.starts_with(R"({"ok":false,"error":")" + word + '"'));
  };
  const HttpReply redirect = error_reply(libraft::errc::not_leader, "http://node-2/orders");
  check(redirect, 307, "not_leader");
  CHECK(redirect.headers == std::vector{std::pair("Location"s, "http://node-2/orders"s)});
  check(error_reply(libraft::errc::not_leader), 503, "unavailable");
  check(error_reply(libraft::errc::overloaded, "http://node-2/orders"), 503, "unavailable");
  check(error_reply(libraft::errc::node_failed), 503, "unavailable");
  check(error_reply(libraft::errc::timeout, "http://node-2/orders"), 504, "outcome_unknown");
  check(error_reply(libraft::errc::command_too_large), 400, "refused");
  check(error_reply(libraft::errc::invalid_since), 400, "refused");
  check(error_reply(libraft::errc::sequence_reused), 422, "sequence_reused");
}

}  // namespace
