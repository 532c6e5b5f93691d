#include "http/query.hpp"

#include "support/catch.hpp"

#include <string>
#include <string_view>

using libraft::http::parse_query;
using Query = libraft::http::HttpRequest::Query;

TEST_CASE("a query is split at '&' and at the first '=' of each pair") {
  CHECK(parse_query("").value() == Query{});
  CHECK(parse_query("key=a").value() == Query{{"key", "a"}});
  CHECK(parse_query("b=2&a=1").value() == Query{{"a", "1"}, {"b", "2"}});
  CHECK(parse_query("a=b=c&d==").value() == Query{{"a", "b=c"}, {"d", "="}});
  CHECK(parse_query("flag&empty=").value() == Query{{"empty", ""}, {"flag", ""}});
  CHECK(parse_query("=nameless").value() == Query{{"", "nameless"}});
}

TEST_CASE("empty pairs in a query are ignored") {
  for (const char* empty : {"&", "&&&"}) CHECK(parse_query(empty).value() == Query{});
  CHECK(parse_query("&a=1&&b=2&").value() == Query{{"a", "1"}, {"b", "2"}});
}

TEST_CASE("escapes in names and values are decoded after the split") {
  CHECK(parse_query("%6b%65y=a%26b%3Dc").value() == Query{{"key", "a&b=c"}});
  CHECK(parse_query("a%3D=1%2B+2").value() == Query{{"a=", "1+ 2"}});
  CHECK(parse_query("k=%c3%A9%2525").value() == Query{{"k", "\xc3\xa9%25"}});  // decoded only once
  CHECK(parse_query("k=%00.").value() == Query{{"k", std::string("\0.", 2)}});
}

TEST_CASE("an escape must have two hexadecimal digits, also at the end of a pair") {
  for (const char* broken : {"a=%", "a=%4", "a=1%", "a=1%4", "%=1", "%4=1", "a=%&b=41", "a=%4&b=1", "a=%4g", "a=%g4",
                             "a=%%41", "a=% 41", "a=%-1", "a=%0x41"}) {
    INFO(broken);
    CHECK_FALSE(parse_query(broken));
  }
  CHECK_FALSE(parse_query(std::string_view("a=%41", 4)));  // must not read beyond the end
}

TEST_CASE("names and values must be UTF-8 after decoding") {
  for (const char* broken : {"a=%ff", "%ff=a", "a=\xff", "a=%c3&b=%a9", "a=%c3=%a9", "a=%c0%80", "a=%ed%a0%80"}) {
    INFO(broken);
    CHECK_FALSE(parse_query(broken));
  }
}

TEST_CASE("a name may not be repeated, even if it is escaped differently") {
  for (const char* twice : {"a=1&%61=1", "a&a=", "a=1&b=2&a=3", "=1&=2", "a+b=1&a%20b=2"}) {
    INFO(twice);
    CHECK_FALSE(parse_query(twice));
  }
  CHECK(parse_query("a=1&A=2").value() == Query{{"A", "2"}, {"a", "1"}});
}
