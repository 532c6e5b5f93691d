// Here fmt comes first. tests/docs/format_alone.cpp has the other order.
// clang-format off
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <fmt/std.h>
// clang-format on

#include "support/catch.hpp"

#include <libraft/libraft.hpp>

#include <cstdint>
#include <format>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::test::formats {
namespace {

/// Returns the text of std::format, if fmt gives the same.
template <class... Values>
std::string printed(std::string_view pattern, const Values&... values) {
  const std::string standard = std::vformat(pattern, std::make_format_args(values...));
  const std::string other = fmt::format(fmt::runtime(pattern), values...);
  return standard == other ? standard : "std::format gives " + standard + ", but fmt gives " + other;
}

}  // namespace

TEST_CASE("ids, indexes and terms are formatted as numbers") {
  CHECK(printed("{} {} {} {}", NodeId{1}, GroupId{2}, Term{3}, LogIndex{UINT64_MAX}) == "1 2 3 18446744073709551615");
  CHECK(printed("{:04x} {:4} {:<{}}|", ClusterId{255}, Incarnation{5}, NodeId{6}, 3) == "00ff    5 6  |");
  CHECK(printed("entry {:>12}", LogId{{7}, {2}}) == "entry  7 of term 2");
}

TEST_CASE("each type with a to_string is formatted as that text") {
  CHECK(printed("{:8}|{:>8}|{:.4}", Role::leader, NodeState::failed, ProgressState::snapshot) ==
        "leader  |  failed|snap");
  CHECK(printed("{} {}", Impairment::no_space, Availability::relayed) == "no_space relayed");
  CHECK(printed("{}", Divergence()) == to_string(Divergence()));
  CHECK(printed("{}", OptionDifference()) == to_string(OptionDifference()));
}

TEST_CASE("an error is formatted as its message, and a failure with its reason") {
  CHECK(printed("{:16}|{}", errc::overloaded, condition::redirect) == "a queue is full |ask the leader");
  CHECK(printed("{}", Result<int>(errc::overloaded).failure()) == "a queue is full");
  CHECK(printed("{}", Failure{errc::invalid_options, "id must not be 0."}) == "invalid options: id must not be 0.");
}

TEST_CASE("Bytes is formatted as text, not as a list") {
  CHECK(printed("{:>4}{}", Bytes("ab"), Bytes()) == "  ab");
  CHECK(printed("{}", Bytes(std::string("a\0b", 3))) == std::string("a\0b", 3));
}

TEST_CASE("a container of ids can be formatted") {
  const std::vector<NodeId> ids{{1}, {2}};
  CHECK(printed("{}", ids) == "[1, 2]");
  CHECK(fmt::format("{}", fmt::join(ids, " ")) == "1 2");
}

}  // namespace libraft::test::formats
