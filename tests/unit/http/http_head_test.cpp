#include "http/http_head.hpp"

#include "support/catch.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace {

using libraft::http::HttpHead;
using libraft::http::read_head;
using namespace std::string_literals;

// A request with additional header lines.
std::string head_with(std::string_view lines) {
  return "PUT /set?x HTTP/1.1\r\nHost: x\r\n" + std::string(lines) + "\r\nAccept: */*\r\n\r\n";
}

std::optional<std::string> flaw_of_head(std::string_view text) {
  HttpHead head;
  return read_head(text, head);
}

TEST_CASE("read_head accepts the requests of usual clients") {
  CHECK_FALSE(flaw_of_head("GET / HTTP/1.1\r\n\r\n"));
  for (const char* lines :
       {"Content-Length: 23", "content-length:23", "CONTENT-LENGTH:\t 23 \t", "Content-Length: 0",
        "Content-Length: 18446744073709551616", "X-Empty:", "X-Empty: \t ", "X-Colons: a:b::c", "X-Tab: a\tb",
        "X-Text: \xC3\xA9\xFF", "!#$%&'*+-.^_`|~09azAZ: y", "Transfer-Encoding: chunked", "Content-Encoding: gzip"}) {
    CAPTURE(lines);
    CHECK_FALSE(flaw_of_head(head_with(lines)));
  }
}

TEST_CASE("read_head requires a method, a target without a fragment, and a version, separated by one space") {
  for (const char* line : {"GET /get?key=a?b HTTP/1.1", "GET http://host/get HTTP/1.0", "OPTIONS * HTTP/1.1"}) {
    CAPTURE(line);
    CHECK_FALSE(flaw_of_head(std::string(line) + "\r\n\r\n"));
  }
  for (const char* line :
       {"", "GET", "GET /get", "GET  /get HTTP/1.1", "GET /get  HTTP/1.1", " GET /get HTTP/1.1", "GET /get HTTP/1.1 ",
        "GET\t/get HTTP/1.1", "GET /get\t HTTP/1.1", "GET /a b HTTP/1.1", "G(T /get HTTP/1.1", "GET /get 1.1",
        "GET /get HTTP/1.2", "GET /get HTTP/9.9", "DELETE /delete?key=a#b HTTP/1.1", "GET /# HTTP/1.1"}) {
    CAPTURE(line);
    CHECK(flaw_of_head(std::string(line) + "\r\n\r\n"));
  }
}

TEST_CASE("read_head finds the parts that the server needs") {
  HttpHead head;
  CHECK_FALSE(
      read_head("PUT /get?key=a?b HTTP/1.1\r\nX: /y z\r\ncontent-LENGTH: 23\r\nExpect: 100-Continue\r\n\r\n", head));
  CHECK(head.method == "PUT");
  CHECK(head.target == "/get?key=a?b");
  CHECK(head.body_bytes == 23);
  CHECK(head.expects_continue);
  CHECK_FALSE(head.is_chunked);
  CHECK_FALSE(head.has_content_encoding);
  HttpHead encoded;
  CHECK_FALSE(read_head(head_with("Content-Encoding: y\r\nContent-Length: 99999999999999999999"), encoded));
  CHECK(encoded.body_bytes == UINT64_MAX);
  CHECK(encoded.has_content_encoding);
}

TEST_CASE("read_head ignores Expect in HTTP/1.0") {
  HttpHead head;
  CHECK_FALSE(read_head("PUT / HTTP/1.0\r\nExpect: 100-continue\r\n\r\n", head));
  CHECK_FALSE(head.expects_continue);
}

TEST_CASE("read_head says whether the connection stays open") {
  const auto is_last = [](const std::string& text) {
    HttpHead head;
    CHECK_FALSE(read_head(text, head));
    return head.is_last;
  };
  CHECK_FALSE(is_last("GET / HTTP/1.1\r\n\r\n"));
  CHECK(is_last("GET / HTTP/1.1\r\nConnection: x, Close\r\n\r\n"));
  CHECK(is_last("GET / HTTP/1.1\r\nConnection: close\r\nConnection: keep-alive\r\n\r\n"));
  CHECK(is_last("GET / HTTP/1.0\r\n\r\n"));
  CHECK_FALSE(is_last("GET / HTTP/1.0\r\nConnection: Keep-Alive\r\n\r\n"));
}

TEST_CASE("read_head refuses malformed header lines") {
  for (const std::string& lines :
       {"no colon"s, " "s, ": no name"s, ":"s, "Name : x"s, "Name\t: x"s, " Name: x"s, "\tName: x"s, "Two words: x"s,
        "Na(me): x"s, "N\xC3\xA9: x"s, "X: folded\r\n line"s, "X: folded\r\n\tline: x"s}) {
    CAPTURE(lines);
    CHECK(flaw_of_head(head_with(lines)));
    CHECK(flaw_of_head("GET / HTTP/1.1\r\n" + lines + "\r\n\r\n"));
  }
}

TEST_CASE("read_head refuses every control character except the tab") {
  for (int c = 0; c < 0x20; ++c) {
    CAPTURE(c);
    const std::string text = "a"s + static_cast<char>(c) + "b";
    CHECK(flaw_of_head(head_with("X: " + text)).has_value() == (c != '\t'));
    CHECK(flaw_of_head("GET /" + text + " HTTP/1.1\r\n\r\n"));
  }
  CHECK(flaw_of_head(head_with("X: a\x7f")));
  CHECK(flaw_of_head(head_with("X: a\r")));
  CHECK(flaw_of_head(head_with("X: a\nContent-Length: 23")));
}

TEST_CASE("read_head accepts a single Content-Length that consists of digits") {
  for (const char* lines : {"Content-Length:", "Content-Length: \t", "Content-Length: +5", "Content-Length: -5",
                            "Content-Length: 0x5", "Content-Length: 5 5", "Content-Length: 5, 5",
                            "Content-Length: %32%33", "Content-Length: 5\r\nContent-Length: 5",
                            "content-length: 5\r\nX: y\r\nCONTENT-LENGTH: 5", "Content-Length: \xD9\xA5"}) {
    CAPTURE(lines);
    CHECK(flaw_of_head(head_with(lines)));
  }
}

TEST_CASE("read_head refuses a repeated Host") {
  CHECK_FALSE(flaw_of_head("GET / HTTP/1.1\r\nHost: a\r\n\r\n"));
  CHECK(flaw_of_head("GET / HTTP/1.1\r\nHost: a\r\nhost: b\r\n\r\n"));
  CHECK(flaw_of_head("GET / HTTP/1.1\r\nHost:\r\nhost: b\r\n\r\n"));
}

TEST_CASE("read_head accepts only a host with an optional port as Host") {
  for (const char* host : {"", "a", "A-b_c.example.:80", "a:", "10.0.0.1:1", "[::1]", "[::1]:80", "::1", "%41"}) {
    CAPTURE(host);
    CHECK_FALSE(flaw_of_head("GET / HTTP/1.1\r\nHost: "s + host + "\r\n\r\n"));
  }
  for (const char* host : {"a b", "a\tb", "a/b", "u@a", "a:b", "a:1:2", "a:-1", "[::1", "[]", "[::1]x", "[a b]", "%4",
                           "a?b", "\xC3\xA9", "<a>"}) {
    CAPTURE(host);
    CHECK(flaw_of_head("GET / HTTP/1.1\r\nHost: "s + host + "\r\n\r\n"));
  }
}

TEST_CASE("read_head takes the host and the path from a target in absolute form") {
  const auto parts_of = [](const std::string& target) {
    HttpHead head;
    return read_head("GET " + target + " HTTP/1.1\r\nHost: x\r\n\r\n", head) ? "refused"
                                                                             : head.host + ' ' + head.target;
  };
  CHECK(parts_of("HTTP://a:1/get?k") == "a:1 /get?k");
  CHECK(parts_of("hTTps://[::1]") == "[::1] /");
  CHECK(parts_of("http://a?to=/get") == "a /?to=/get");
  CHECK(parts_of("/get?to=http://a/b") == "x /get?to=http://a/b");
  for (const char* target : {"http:///get", "http://:80/get", "http://user@a/get"})
    CHECK(parts_of(target) == "refused");
}

TEST_CASE("read_head refuses codings that do not end with chunked") {
  for (const char* codings :
       {"gzip", "chunked, gzip", "chunked\r\nTransfer-Encoding: gzip", "chunked;q=1", "xchunked"}) {
    CAPTURE(codings);
    CHECK(flaw_of_head(head_with("Transfer-Encoding: "s + codings)));
  }
  HttpHead head;
  CHECK_FALSE(read_head(head_with("Transfer-Encoding: gzip ,\tChunked"), head));
  CHECK(head.has_other_coding);
}

TEST_CASE("read_head refuses an empty encoding") {
  for (const char* lines : {"Content-Encoding:", "Transfer-Encoding: ", "CONTENT-encoding:\t"}) {
    CAPTURE(lines);
    CHECK(flaw_of_head(head_with(lines)));
  }
}

TEST_CASE("read_head refuses an incomplete head and bytes after it") {
  const std::string head = head_with("X: y");
  for (std::size_t size = 0; size < head.size(); ++size) CHECK(flaw_of_head(head.substr(0, size)));
  CHECK_FALSE(flaw_of_head(head));
  CHECK(flaw_of_head(head + "x"));
}

}  // namespace
