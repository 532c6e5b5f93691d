#include <libraft/http/url.hpp>
#include "support/catch.hpp"

#include <string>

using libraft::http::NodeUrl;
using libraft::http::parse_node_url;

namespace {

std::string why_not(std::string_view text) {
  std::string why;
  return parse_node_url(text, why) ? "(accepted)" : why;
}

NodeUrl url_of(std::string_view text) {
  std::string why;
  const auto url = parse_node_url(text, why);
  if (!url) FAIL(text << " " << why);
  return *url;
}

}  // namespace

TEST_CASE("URLs are normalised to scheme, host and port") {
  CHECK(url_of("http://localhost:9081") == NodeUrl{"http", "localhost", 9081});
  CHECK(url_of("HTTP://Kv1.Example:9081/").text() == "http://kv1.example:9081");
  CHECK(url_of("http://10.0.0.1").text() == "http://10.0.0.1:80");
  CHECK(url_of("https://kv").text() == "https://kv:443");
  CHECK(url_of("http://[FE80::1]:65535").text() == "http://[fe80::1]:65535");
  CHECK(url_of("http://[::1]") == NodeUrl{"http", "::1", 80});
}

TEST_CASE("an invalid URL is refused with the reason") {
  CHECK(why_not("") == "is not a URL");
  CHECK(why_not("localhost:9081") == "is not a URL");
  CHECK(why_not("ftp://a") == "is not an http URL");
  for (const char* text : {"http://a:1/x", "http://a:1//", "http://u:p@a:1", "http://a:1?q", "http://a:1#f"}) {
    CHECK(why_not(text) == "has more than a host and a port");
  }
  for (const char* text : {"http://", "http://:80", "http://a b:1", "http://[::1:80", "http://[::1]80", "http://[a]:80",
                           "http://[]:80", "http://\xc3\xa9:80"}) {
    INFO(text);
    CHECK(why_not(text) == "has no valid host");
  }
  for (const char* text : {"http://a:", "http://a:0", "http://a:65536", "http://a:+1", "http://a:1x", "http://a:1:2"}) {
    INFO(text);
    CHECK(why_not(text) == "has no valid port (1 to 65535)");
  }
}

TEST_CASE("IP addresses and wildcard addresses are recognised") {
  CHECK(libraft::http::is_ip_address("127.0.0.1"));
  CHECK(libraft::http::is_ip_address("::1"));
  CHECK_FALSE(libraft::http::is_ip_address("localhost"));
  CHECK_FALSE(libraft::http::is_ip_address("1.2.3"));
  CHECK_FALSE(libraft::http::is_ip_address(std::string("127.0.0.1\0x", 11)));
  CHECK(libraft::http::is_wildcard_address("0.0.0.0"));
  CHECK(libraft::http::is_wildcard_address("::"));
  CHECK(libraft::http::is_wildcard_address("0:0::0"));
  CHECK_FALSE(libraft::http::is_wildcard_address("0.0.0.1"));
  CHECK_FALSE(libraft::http::is_wildcard_address(""));
}
