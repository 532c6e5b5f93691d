// Settings and JSON bodies as people type them.
#include "support/catch.hpp"

#include <libraft/http/json.hpp>
#include <libraft/http/typed_input.hpp>

#include <string>
#include <vector>

namespace libraft::http {

TEST_CASE("a list is the same with any separators, quotes and line ends") {
  for (const char* list : {"a,b", " a , b ,", "a b", "a,\r\n  b\r", "\"a,b\"\r", "'a', \"b\"", "\"a\",\"b\"", "a,,b"}) {
    CAPTURE(list);
    CHECK(split_list(list) == std::vector<std::string>{"a", "b"});
  }
  CHECK(split_list("a b, c", ",") == std::vector<std::string>{"a b", "c"});
  CHECK(split_list("\"\"").empty());
  CHECK(unwrapped("\"") == "\"");
}

TEST_CASE("a URL needs a scheme or a port") {
  std::string why;
  CHECK(parse_typed_url(" Host:1/\r", "https", why) == NodeUrl{"https", "host", 1});
  CHECK(parse_typed_url("[::1]:1", "http", why) == NodeUrl{"http", "::1", 1});
  CHECK(parse_typed_url("HTTP://host", "https", why) == NodeUrl{"http", "host", 80});
  for (const char* text : {"host", "[::1]"}) {
    CHECK_FALSE(parse_typed_url(text, "http", why));
    CHECK(why == "has no port");
  }
}

TEST_CASE("a quoted text is valid UTF-8 on one line") {
  CHECK(in_quotes("a\n\xc3\xa9") == "\"a\\x0a\xc3\xa9\"");
  CHECK(in_quotes("\xff") == "\"\\xff\"");
  CHECK(json::is_valid_utf8(in_quotes(std::string(79, 'a') + "\xc3\xa9")));
}

TEST_CASE("a printable text has escapes for each kind of control character and for invalid UTF-8, and nothing else") {
  CHECK(printable(std::string("\0\t\r\x1b\x7f", 5)) == R"(\x00\x09\x0d\x1b\x7f)");
  CHECK(printable("\xc2\x85 \xc2\x9b") == R"(\xc2\x85 \xc2\x9b)");
  CHECK(printable("\xe2\x80\xa8 \xe2\x81\xa6 \xf3\xa0\x81\x81") == R"(\xe2\x80\xa8 \xe2\x81\xa6 \xf3\xa0\x81\x81)");
  CHECK(printable("\x9b \xc0\x9b \xed\xa0\x80 \xf4\x90\x80\x80 \xe2\x80") ==
        R"(\x9b \xc0\x9b \xed\xa0\x80 \xf4\x90\x80\x80 \xe2\x80)");
  const std::string text = "a\\x1b \xc2\xa0\xc3\xa9 \xe2\x80\x8d \xf0\x9f\x98\x80";
  CHECK(printable(text) == text);
}

TEST_CASE("json: a byte order mark is ignored, and UTF-16 is named") {
  std::string error;
  CHECK(json::parse("\xef\xbb\xbf 7", error).value().u64() == 7);
  CHECK_FALSE(json::parse(std::string("\xff\xfe{\0}\0", 6), error));
  CHECK(error == "not JSON: it is UTF-16, and not UTF-8 (byte 0)");
}

TEST_CASE("json: parse_members keeps only the named members, and validates the rest") {
  std::string error;
  const json::Value value =
      json::parse_members(R"({"x":{"a":1},"a":"kept","B":[1,{"a":2}],"y":3})", {"a", "b"}, error).value();
  REQUIRE(value.object()->size() == 2);
  CHECK(*value.find("a")->string() == "kept");
  CHECK(value.find("B")->array()->empty());
  for (const char* text : {R"({"x":{"k":1,"k":2}})", R"({"x":1,"x":2})", R"({"x":["\udc00"]})", R"({"x":[1,]})"}) {
    CHECK_FALSE(json::parse_members(text, {"a"}, error));
  }
  CHECK_FALSE(json::parse_members(R"({"a":1,"a":2,"a":3})", {"a"}, error));
  CHECK(error == "not JSON: duplicate member `a` (byte 10)");  // at once, and not after keeping all of them
}

}  // namespace libraft::http
