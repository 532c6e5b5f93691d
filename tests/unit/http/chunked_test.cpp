// Chunked bodies, empty lines before a request, and the headers that the server adds.
#include "echo_server.hpp"
#include "http/chunked_body.hpp"
#include "http/reply_text.hpp"

#include <chrono>
#include <string>

namespace libraft::http::test {
namespace {

constexpr std::string_view kChunkedHead = "PUT /set HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: Chunked\r\n\r\n";

std::string chunked_put(std::string_view chunks) {
  return std::string(kChunkedHead) + std::string(chunks);
}

}  // namespace

TEST_CASE("a chunked body is the same wherever the reads end, and the next request stays untouched") {
  const std::string sent = "5;name=\"v\"\r\nhello\r\n00A\r\n\r\n0\r\n\r\nabc\r\n0\r\nX-Sum: 1\r\n\r\nGET /";
  for (std::size_t piece = 1; piece <= sent.size(); ++piece) {
    ChunkedBody body(15, 100);
    std::string buffer;
    for (std::size_t at = 0; at < sent.size(); at += piece) {
      buffer += sent.substr(at, piece);
      buffer.resize(body.decode(buffer));
    }
    CHECK(body.state() == ChunkedBody::State::complete);
    CHECK(body.size() == 15);
    CHECK(buffer == "hello\r\n0\r\n\r\nabcGET /");
  }
}

TEST_CASE("HttpServer takes chunked bodies and empty lines before a request, one after the other") {
  EchoServer echo;
  RawClient client(echo.server.port());
  const std::string large(kBodyMax, 'x');
  REQUIRE(client.send("\r\n" + chunked_put("186a0\r\n" + large + "\r\n0\r\n\r\n") + "\r\n\r\n" +
                      chunked_put("0\r\n\r\n") + put("last")));
  CHECK(client.receive().value().body == large);
  CHECK(client.receive().value().body.empty());
  CHECK(client.receive().value().body == "last");
}

TEST_CASE("HttpServer accepts blanks before the extension of a chunk, but none within its size") {
  EchoServer echo;
  CHECK(echo.ask(chunked_put("2 ;a=b\r\nab\r\n1\t ; c = d\r\nc\r\n0 ;e\r\n\r\n")).body == "abc");
  for (const char* chunks : {" ;a\r\n", "1 0;a\r\n", " 1 ;a\r\n"}) echo.refused(400, chunked_put(chunks));
}

TEST_CASE("HttpServer refuses chunks that a proxy could read differently, and those beyond its limits") {
  EchoServer echo;
  for (const char* chunks :
       {"1\na\r\n0\r\n\r\n", "1\r\na\n0\r\n\r\n", "1\r\nab\r\n0\r\n\r\n", "0x1\r\na\r\n", "+1\r\na\r\n", "-0\r\n\r\n",
        " 1\r\na\r\n", "1 \r\na\r\n", "\r\n", ";a\r\n", "1;a\rb\r\na\r\n", "1_0\r\n", "10000000000000001\r\na\r\n",
        "0\r\nGET / HTTP/1.1\r\n\r\n", "0\r\nContent-Length: 1\r\n\r\n"}) {
    CHECK(echo.refused(400, chunked_put(chunks)).header("Connection") == "close");
  }
  echo.refused(400, chunked_put("1;" + std::string(5000, 'e')));
  echo.refused(400, "PUT /set HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n");
  echo.refused(400, "GET /get HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n");
  echo.refused(501, "PUT /set HTTP/1.1\r\nTransfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n");
  echo.refused(413, chunked_put("1\r\na\r\n186a0\r\n"));
  echo.refused(413, chunked_put("ffffffffffffffff\r\n"));
  std::string padded;
  while (padded.size() < 40'000) padded += "1;" + std::string(1000, 'e') + "\r\na\r\n";
  echo.refused(413, chunked_put(padded));
  CHECK(echo.calls == 0);
}

TEST_CASE("a reply has a date, keeps reads out of caches, and lets no value begin another header") {
  const std::chrono::system_clock::time_point time(std::chrono::seconds(784111777));
  HttpReply reply = json_reply(200, "{}");
  reply.headers.emplace_back("X-Name", "a\r\nSet-Cookie: b");
  CHECK(reply_text(reply, {.is_read = true}, time) ==
        "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: 2\r\n"
        "Date: Sun, 06 Nov 1994 08:49:37 GMT\r\nCache-Control: no-store\r\nX-Name: a  Set-Cookie: b\r\n"
        "Connection: keep-alive\r\n\r\n{}");
  reply.headers = {{"cache-control", "max-age=5"}};
  CHECK(reply_text(reply, {.is_read = true}, time).find("no-store") == std::string::npos);
  EchoServer echo;
  CHECK(echo.ask("GET /get HTTP/1.1\r\n\r\n").header("Cache-Control") == "no-store");
}

TEST_CASE("HttpServer without TLS refuses a handshake at once") {
  EchoServer().refused(400, "\x16\x03\x01");
}

}  // namespace libraft::http::test
