// Reads the value of a numeric flag.
#pragma once

#include <algorithm>
#include <charconv>
#include <optional>
#include <string_view>

namespace libraft::base {

/// Returns nullopt unless `text` is one decimal number that fits, with optional blanks around it.
template <class Number>
std::optional<Number> parse_number(std::string_view text) {
  constexpr std::string_view kBlanks = " \t\r\n\f\v";
  text.remove_prefix(std::min(text.find_first_not_of(kBlanks), text.size()));
  text = text.substr(0, text.find_last_not_of(kBlanks) + 1);
  Number number{};
  const char* const end = text.data() + text.size();
  const auto [rest, error] = std::from_chars(text.data(), end, number);
  // from_chars() also reads "inf" and "nan".
  const bool is_decimal = text.find_first_not_of("0123456789.eE+-") == std::string_view::npos;
  return is_decimal && error == std::errc() && rest == end ? std::optional(number) : std::nullopt;
}

}  // namespace libraft::base
