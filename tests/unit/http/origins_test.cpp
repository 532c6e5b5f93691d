// The origins of web pages that may send changes to an HttpServer.
#include "echo_server.hpp"

#include <string>
#include <utility>
#include <vector>

namespace libraft::http::test {
namespace {

std::vector<NodeUrl> origins_in(std::string_view list) {
  std::string why;
  const auto origins = parse_origins(list, why);
  CHECK(why.empty());
  REQUIRE(origins);
  return *origins;
}

TEST_CASE("the spelling of a list of origins makes no difference") {
  const std::vector<NodeUrl> expected{{"https", "kv.example", 443}, {"http", "::1", 8000}};
  for (const char* list : {"https://kv.example,http://[::1]:8000", " https://kv.example/ ,\thttp://[::1]:8000/, ",
                           "HTTPS://KV.Example:443 http://[::1]:8000\r\n", ",https://kv.example,,http://[::1]:8000"}) {
    CAPTURE(list);
    CHECK(origins_in(list) == expected);
  }
  CHECK(origins_in("").empty());
  CHECK(origins_in(" , ").empty());
}

TEST_CASE("a list with an element that is no origin is refused with this element and the reason") {
  const std::vector<std::pair<std::string, std::string>> cases{
      {"kv.example", "is not a URL"},
      {"null", "is not a URL"},
      {"*", "has a wildcard"},
      {"https://*.example", "has a wildcard"},
      {"ftp://kv.example", "is not an http URL"},
      {"https://kv.example/ui", "has more than a host and a port"},
      {"https://", "has no valid host"},
      {"https://kv.example:0", "has no valid port (1 to 65535)"}};
  for (const auto& [element, reason] : cases) {
    std::string why;
    CHECK_FALSE(parse_origins("https://good.example, " + element, why));
    std::string expected = "\"" + element + "\" ";
    expected += reason + ". Write each origin as https://host[:port] or http://host[:port].";
    CHECK(why == expected);
  }
}

TEST_CASE("HttpServer takes changes from the allowed origins and from no other site") {
  HttpServerOptions options = quick_options();
  options.allowed_origins = origins_in("https://KV.example:443/, http://proxy:8000");
  EchoServer echo(options);
  for (const std::string origin : {"https://kv.example", "http://proxy:8000"}) {
    CAPTURE(origin);
    CHECK(echo.ask(put("{}", "Origin: " + origin + "\r\n")).status == 200);
  }
  for (const std::string origin : {"http://kv.example", "https://kv.example:8443", "https://kv.example.other.example",
                                   "https://a.kv.example", "http://proxy", "null", ""}) {
    echo.refused(403, put("{}", "Origin: " + origin + "\r\n"));
  }
  CHECK(echo.calls == 2);
  CHECK(echo.ask(put("{}")).status == 200);
  CHECK(echo.ask("DELETE /thing HTTP/1.1\r\nHost: 127.0.0.1:81\r\nOrigin: http://127.0.0.1:81\r\n\r\n").status == 200);
}

TEST_CASE("an allowed origin counts for one request, not for its connection") {
  HttpServerOptions options = quick_options();
  options.allowed_origins = origins_in("https://kv.example");
  EchoServer echo(options);
  RawClient client(echo.server.port());
  CHECK(client.ask(put("{}", "Origin: https://kv.example\r\n")).value_or(RawReply{}).status == 200);
  CHECK(client.ask(put("{}", "Origin: https://other.example\r\n")).value_or(RawReply{}).status == 403);
}

}  // namespace
}  // namespace libraft::http::test
