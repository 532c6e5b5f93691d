#include "settings.hpp"

#include <libraft/http/typed_input.hpp>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>
#include <utility>

namespace kvserver {

using libraft::readable::in_lower_case;
using libraft::readable::in_quotes;

std::optional<std::string> Settings::text(const char* name) const {
  std::string value(libraft::readable::unwrapped(literal(name).value_or("")));
  return value.empty() ? std::nullopt : std::optional(std::move(value));
}

std::optional<std::string> Settings::path(const char* name) const {
  auto value = text(name);
  const auto home = text("HOME");
  if (value && home && (*value == "~" || value->starts_with("~/"))) value->replace(0, 1, *home);
  return value;
}

bool Settings::number(const char* name, std::uint64_t most, std::string_view what, std::uint64_t& value) {
  const auto given = text(name);
  if (!given) return true;
  const char* const end = given->data() + given->size();
  const auto [stop, error] = std::from_chars(given->data(), end, value);
  if (error == std::errc{} && stop == end && value >= 1 && value <= most) return true;
  return fail(
      fmt::format("{}: {} is not a valid {}. Use a whole number from 1 to {}.", name, in_quotes(*given), what, most));
}

bool Settings::choice(const char* name, const std::vector<std::string_view>& values, std::size_t& chosen) {
  const auto given = text(name);
  if (!given) return true;
  const std::string word = in_lower_case(*given);
  const auto at = std::find(values.begin(), values.end(), word == "warn" ? "warning" : word);
  if (at == values.end()) {
    return fail(fmt::format("{}: {} is unknown. Use one of: {}.", name, in_quotes(*given), fmt::join(values, ", ")));
  }
  chosen = static_cast<std::size_t>(at - values.begin());
  return true;
}

bool Settings::flag(const char* name, bool& is_set) {
  std::size_t chosen = is_set ? 1 : 0;
  if (!choice(name, {"0", "1", "false", "true", "no", "yes", "off", "on"}, chosen)) return false;
  is_set = chosen % 2 == 1;
  return true;
}

bool Settings::fail(std::string sentence) {
  sentence_ = std::move(sentence);
  return false;
}

}  // namespace kvserver
