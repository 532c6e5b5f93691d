// HttpServer with TLS.
#include "echo_server.hpp"
#include "support/certificates.hpp"
#include "tls_client.hpp"

#include <libraft/error.hpp>

#include <filesystem>
#include <string>
#include <vector>

namespace libraft::http::test {
namespace {

using libraft::test::Certificates;

HttpServerOptions options_with(const TlsFiles& files) {
  HttpServerOptions options = quick_options();
  options.tls = files;
  return options;
}

std::string last_put(std::string_view body, const std::string& headers = {}) {
  return put(body, headers + "Connection: close\r\n");
}

}  // namespace

TEST_CASE("with TLS, HttpServer serves only clients whose certificate its authority has signed") {
  const Certificates ours("server client");
  const Certificates others("client");
  EchoServer echo(options_with(ours.of("server")));
  const std::uint16_t port = echo.server.port();
  TlsFiles foreign = others.of("client");
  foreign.ca = ours.of("client").ca;
  CHECK(talk_over_tls(port, foreign, last_put("no")).empty());
  CHECK(talk_over_tls(port, {.ca = foreign.ca}, last_put("no")).empty());
  CHECK_THAT(echo.refused(400, put("no")).body, libraft::test::contains_text("tls_required"));
  CHECK(echo.calls == 0);

  const std::string large(kBodyMax, 'x');
  const std::string replies =
      talk_over_tls(port, ours.of("client"), put(large, "Expect: 100-continue\r\n") + last_put("end"));
  CHECK(replies.starts_with("HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK"));
  CHECK(replies.find(large) != std::string::npos);
  CHECK(replies.ends_with("end<clean end>"));
  CHECK(talk_over_tls(port, ours.of("client"), put(large + large)).starts_with("HTTP/1.1 413"));
}

TEST_CASE("with TLS, HttpServer takes changes from its own pages only, and can admit everyone") {
  const Certificates ours("server");
  HttpServerOptions options = options_with(ours.of("server"));
  options.allow_anonymous = true;
  EchoServer echo(options);
  const auto status_for = [&](const std::string& origin) {
    const std::string request = last_put("x", "Origin: " + origin + "\r\n");
    return talk_over_tls(echo.server.port(), {.ca = ours.of("server").ca}, request).substr(9, 3);
  };
  CHECK(status_for("https://x") == "200");
  CHECK(status_for("http://x") == "403");
  CHECK(status_for("https://y") == "403");
}

TEST_CASE("with TLS, a route with priority answers while all connections are in use") {
  const Certificates ours("server client");
  HttpServerOptions options = options_with(ours.of("server"));
  options.connections_max = 1;
  options.limits = limits({.crowd_idle_timeout = kLenientCrowd, .head_timeout = std::chrono::hours(1)});
  HttpServer server(options);
  server.route_with_priority("GET", "/livez", [](auto&, const HttpAnswer& answer) { answer(json_reply(200, "1")); });
  REQUIRE_FALSE(server.start());
  std::vector<RawClient> silent;
  silent.reserve(300);
  while (silent.size() < 300) REQUIRE(silent.emplace_back(server.port()).is_connected());  // more than the reserve
  CHECK(silent[1].is_ended());
  CHECK(talk_over_tls(server.port(), ours.of("client"), "GET /livez HTTP/1.1\r\n\r\n").ends_with("\n1<clean end>"));
  CHECK(talk_over_tls(server.port(), ours.of("client"), last_put("x")).starts_with("HTTP/1.1 503"));
}

TEST_CASE("HttpServer uses renewed TLS files, and keeps the old ones while the new ones are unusable") {
  const Certificates first("server client");
  const Certificates second("server client");
  const TlsFiles used = first.of("server");
  EchoServer echo(options_with(used));
  const auto renew = [](const std::string& from, const std::string& to) {
    std::filesystem::copy_file(from, to, std::filesystem::copy_options::overwrite_existing);
  };
  renew(second.of("server").key, used.key);
  CHECK(talk_over_tls(echo.server.port(), first.of("client"), last_put("old")).ends_with("old<clean end>"));
  renew(second.of("server").certificate, used.certificate);
  renew(second.of("server").ca, used.ca);
  CHECK(talk_over_tls(echo.server.port(), second.of("client"), last_put("new")).ends_with("new<clean end>"));
}

TEST_CASE("HttpServer admits a read-only certificate only to the routes that are open to it") {
  const Certificates ours("server admin");
  ours.make_read_only("monitor");
  HttpServer server(options_with(ours.of("server")));
  for (const char* method : {"GET", "POST"}) {
    for (const char* path : {"/open", "/data"}) {
      server.route(method, path, [](const HttpRequest& request) {
        return json_reply(200, request.client.name + " at " + request.client.address);
      });
    }
  }
  server.allow_read_only("GET", "/open");
  REQUIRE_FALSE(server.start());
  const auto ask = [&](const std::string& who, const std::string& what) {
    return talk_over_tls(server.port(), ours.of(who), what + " HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
  };
  const std::uint64_t refused = tls_refusals().read_only;
  CHECK(ask("monitor", "GET /open").ends_with("monitor at 127.0.0.1<clean end>"));
  for (const char* what : {"POST /open", "GET /data", "POST /data"}) {
    CHECK_THAT(ask("monitor", what), libraft::test::contains_text("read_only_certificate"));
    CHECK(ask("admin", what).ends_with("admin at 127.0.0.1<clean end>"));
  }
  CHECK(tls_refusals().read_only == refused + 3);
}

TEST_CASE("HttpServer does not start with unusable TLS files, and a silent client does not hold up its stop") {
  const Certificates ours("server other");
  TlsFiles files = ours.of("server");
  files.ca.clear();
  HttpServer without_ca(options_with(files));
  CHECK(without_ca.start() == errc::invalid_options);
  CHECK_THAT(without_ca.error_detail(), libraft::test::contains_text("allow_anonymous"));
  files.key = ours.of("other").key;
  CHECK_THAT(check_tls_files(files), libraft::test::contains_text("`tls.key`"));
  CHECK_THAT(check_tls_files(ours.of("server"), "other"), libraft::test::contains_text("DNS name"));
  CHECK(check_tls_files(ours.of("server"), "server").empty());

  HttpServerOptions options = options_with(ours.of("server"));
  options.limits = limits({.crowd_idle_timeout = kLenientCrowd, .head_timeout = std::chrono::hours(1)});
  EchoServer echo(options);
  RawClient silent(echo.server.port());
  echo.refused(400, put("accepted after the silent one"));
  echo.server.stop();
  CHECK(silent.is_ended());
}

}  // namespace libraft::http::test
