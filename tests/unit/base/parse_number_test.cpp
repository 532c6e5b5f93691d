#include "base/text/parse_number.hpp"

#include "support/catch.hpp"

#include <cstdint>

namespace libraft::base {

TEST_CASE("the value of a flag is one decimal number, with any standard library") {
  CHECK(parse_number<double>(" 2.5\n") == 2.5);
  CHECK(parse_number<double>(".5") == 0.5);
  CHECK(parse_number<double>("-1e3") == -1000.0);
  CHECK(parse_number<std::uint64_t>("\t18446744073709551615 ") == UINT64_MAX);
  for (const char* const text :
       {"", " ", "1 2", "1s", "1,5", "1.5.", "1e", "0x10", "nan", "inf", "-inf", "+1", "1e999"}) {
    CAPTURE(text);
    CHECK_FALSE(parse_number<double>(text).has_value());
    CHECK_FALSE(parse_number<std::uint64_t>(text).has_value());
  }
  CHECK_FALSE(parse_number<std::uint64_t>("-1").has_value());
  CHECK_FALSE(parse_number<std::uint64_t>("18446744073709551616").has_value());
}

}  // namespace libraft::base
