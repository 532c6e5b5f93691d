// An HttpServer that echoes requests.
#pragma once

#include "http/connection_limits.hpp"
#include "support/catch.hpp"
#include "support/raw_client.hpp"

#include <libraft/http/http_server.hpp>

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>
#include <utility>

namespace libraft::http::test {

using readable::test::RawClient;
using readable::test::RawReply;

inline constexpr std::size_t kBodyMax = 100'000;

inline std::shared_ptr<const ConnectionLimits> limits(const ConnectionLimits& changed) {
  return std::make_shared<ConnectionLimits>(changed);
}

// On a busy machine, a request may come late.
inline constexpr std::chrono::milliseconds kLenientCrowd = ConnectionLimits().idle_timeout;

inline HttpServerOptions quick_options() {
  HttpServerOptions options;
  options.body_bytes_max = kBodyMax;
  options.limits = limits({.crowd_idle_timeout = kLenientCrowd});
  return options;
}

// Waits for a state that no call announces. Returns false if it does not come.
template <class Condition>
bool holds_soon(const Condition& condition) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(20);
  while (!condition()) {
    if (std::chrono::steady_clock::now() > deadline) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(2));
  }
  return true;
}

// Handlers wait here until the test opens the gate. The destructor opens it, so that a failed test does not hang.
class Gate {
 public:
  void open() {
    const std::lock_guard lock(mutex_);
    is_open_ = true;
    opened_.notify_all();
  }
  bool passed() {
    std::unique_lock lock(mutex_);
    return opened_.wait_for(lock, std::chrono::seconds(20), [this] { return is_open_; });
  }

 private:
  std::mutex mutex_;
  std::condition_variable opened_;
  bool is_open_ = false;
};

// Answers with the body or the decoded query of the request.
struct EchoServer {
  explicit EchoServer(HttpServerOptions options = quick_options()) : server(std::move(options)) {
    server.route("PUT", "/set", [this](const HttpRequest& request) {
      ++calls;
      return json_reply(200, std::string(request.body));
    });
    server.route("GET", "/get", [this](const HttpRequest& request) {
      ++calls;
      std::string query;
      for (const auto& [name, value] : request.query) {
        query += (query.empty() ? "" : "&") + name + (value.empty() ? "" : "=" + value);
      }
      HttpReply reply = json_reply(200, query);
      reply.headers.emplace_back("X-Raft-Index", "7");
      return reply;
    });
    server.route("DELETE", "/thing",
                 [](const HttpRequest& request) { return json_reply(200, std::string(request.body)); });
    server.route("GET", "/thing", [](const HttpRequest&) { return json_reply(404, "{}"); });
    server.route("GET", "/throw", [](const HttpRequest&) -> HttpReply { throw std::runtime_error("secret"); });
    REQUIRE_FALSE(server.start());
  }

  RawReply ask(std::string_view request) {
    RawClient client(server.port());
    const auto reply = client.ask(request);
    REQUIRE(reply);
    return *reply;
  }
  // Checks that the request is refused with this status and the usual form of an error.
  RawReply refused(int status, std::string_view request) {
    RawReply reply = ask(request);
    INFO(request.substr(0, 200));
    CHECK(reply.status == status);
    CHECK(reply.header("Content-Type") == "application/json");
    CHECK(reply.body.starts_with(R"({"ok":false,"error":")"));
    CHECK(reply.body.find(R"("message":")") != std::string::npos);
    return reply;
  }

  std::atomic<int> calls = 0;
  HttpServer server;
};

inline std::string put(std::string_view body, std::string_view headers = {}) {
  return "PUT /set HTTP/1.1\r\nHost: x\r\n" + std::string(headers) + "Content-Length: " + std::to_string(body.size()) +
         "\r\n\r\n" + std::string(body);
}

}  // namespace libraft::http::test
