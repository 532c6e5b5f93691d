#include "json/hex.hpp"

#include <charconv>

namespace libraft::http {
namespace {

constexpr std::string_view kHexadecimal = "0123456789abcdef";

}  // namespace

std::string to_hex(std::uint64_t number) {
  std::string text(kHexDigits, '0');
  for (auto digit = text.rbegin(); digit != text.rend(); ++digit, number >>= 4u) *digit = kHexadecimal[number & 0xfu];
  return text;
}

std::optional<std::uint64_t> from_hex(std::string_view text) {
  if (text.size() != kHexDigits || text.find_first_not_of(kHexadecimal) != std::string_view::npos) return std::nullopt;
  std::uint64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number, 16);
  return number;
}

}  // namespace libraft::http
