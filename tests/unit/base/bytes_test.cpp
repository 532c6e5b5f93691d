#include "support/catch.hpp"

#include <libraft/bytes.hpp>
#include <libraft/state_machine.hpp>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <ranges>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

namespace libraft::test::bytes {
namespace {

/// Returns the bytes that a reply or a command gets, if a query gets the same.
std::string taken(TextOrBytes argument) {
  AppliedCommand command({}, {});
  command.reply(argument);
  const std::string text = std::move(argument).to_string();
  return command.take_reply().view() == text ? text : "the two differ";
}

}  // namespace

TEST_CASE("Bytes is a contiguous, sized range of constant characters") {
  static_assert(std::ranges::contiguous_range<Bytes> && std::ranges::sized_range<Bytes>);
  static_assert(std::is_same_v<std::ranges::range_reference_t<Bytes>, const char&>);
  static_assert(!std::ranges::borrowed_range<Bytes>);
  const Bytes part = Bytes("abcde").slice(1, 3);
  const std::span<const char> span = part;
  CHECK((span.data() == part.view().data() && span.size() == 3));
  CHECK(std::ranges::equal(part, std::string_view("bcd")));
  CHECK(part[2] == 'd');
  CHECK(part.find_first_of('c') == 1);
  CHECK(part.find_first_of('c', 2) == std::string_view::npos);
  CHECK(std::ranges::distance(Bytes()) == 0);
}

TEST_CASE("Bytes copies a span or a container of any kind of byte, and only on request") {
  std::vector<unsigned char> source{'a', 0, 0xff};
  const Bytes copy(std::as_bytes(std::span(source)));
  const std::string_view expected("a\0\xff", 3);
  CHECK(Bytes(source).view() == expected);
  CHECK(Bytes(std::span(source)).view() == expected);
  CHECK(Bytes(std::span(expected)).view() == expected);
  source[0] = 'b';
  CHECK(copy.view() == expected);
  CHECK(Bytes(std::span<const std::byte>()).empty());
  CHECK(Bytes("literal").size() == 7);
  static_assert(!std::is_convertible_v<std::span<const char>, Bytes>);
  static_assert(!std::is_constructible_v<Bytes, std::vector<int>>);
}

TEST_CASE("a call accepts each kind of text and bytes") {
  const std::string text("a\0b", 3);
  const std::vector<std::uint8_t> vector(text.begin(), text.end());
  CHECK(taken(text) == text);
  CHECK(taken(std::string_view(text)) == text);
  CHECK(taken(std::cref(text)) == text);
  CHECK(taken(Bytes(text)) == text);
  CHECK(taken(vector) == text);
  CHECK(taken(std::as_bytes(std::span(vector))) == text);
  CHECK(taken(std::array{'a', '\0', 'b'}) == text);
  CHECK(taken({text.data(), text.size()}) == text);
  CHECK(taken({text.begin(), text.end()}) == text);
  CHECK(taken({'a', 'b'}) == "ab");
  CHECK(taken("ab") == "ab");
  CHECK(taken({"ab"}) == "ab");
  CHECK(taken(text.c_str()) == "a");
  CHECK(taken({}).empty());
  static_assert(!std::is_convertible_v<int, TextOrBytes> && !std::is_convertible_v<char, TextOrBytes>);
  static_assert(!std::is_convertible_v<std::nullptr_t, TextOrBytes>);
  static_assert(!std::is_convertible_v<std::vector<int>, TextOrBytes>);
}

TEST_CASE("a call copies neither a moved string nor the Bytes of a command") {
  std::string text(1000, 'x');
  const void* const memory = text.data();
  std::string request = TextOrBytes(std::move(text)).to_string();
  CHECK(request.data() == memory);
  const Bytes command = TextOrBytes(std::move(request)).to_bytes();
  CHECK(command.data() == memory);
  CHECK(TextOrBytes(command).to_bytes().data() == memory);
}

}  // namespace libraft::test::bytes
