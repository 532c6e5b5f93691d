#include <libraft/http/settings.hpp>

#include "base/text/edit_distance.hpp"
#include "platform/process.hpp"

#include <libraft/http/http_server.hpp>
#include <libraft/http/typed_input.hpp>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>

namespace libraft::http {
namespace {

/// Returns the name in lower case and without its prefix, because people also confuse the prefixes.
std::string stem_of(std::string_view name, const std::vector<std::string_view>& prefixes) {
  std::string lower = in_lower_case(name);
  for (const std::string_view prefix : prefixes) {
    if (lower.starts_with(in_lower_case(prefix))) return lower.substr(prefix.size());
  }
  return lower;
}

}  // namespace

std::optional<std::string> Settings::text(const char* name) const {
  std::string value(unwrapped(source_(name).value_or("")));
  return value.empty() ? std::nullopt : std::optional(std::move(value));
}

std::optional<std::string> Settings::path(const char* name) const {
  auto value = text(name);
  const auto home = text("HOME");
  if (value && home && (*value == "~" || value->starts_with("~/"))) value->replace(0, 1, *home);
  return value;
}

std::uint64_t Settings::number(const char* name, std::uint64_t fallback, std::string_view what, std::uint64_t most) {
  const auto given = text(name);
  if (!given) return fallback;
  std::uint64_t value = 0;
  const char* const end = given->data() + given->size();
  const auto [stop, error] = std::from_chars(given->data(), end, value);
  if (error == std::errc{} && stop == end && value >= 1 && value <= most) return value;
  fail(fmt::format("{}: {} is not a valid {}. Use a whole number from 1 to {}.", name, in_quotes(*given), what, most));
  return fallback;
}

std::uint16_t Settings::port(const char* name, std::uint16_t fallback) {
  return static_cast<std::uint16_t>(number(name, fallback, "port", 65535));
}

std::chrono::milliseconds Settings::milliseconds(const char* name, std::chrono::milliseconds fallback) {
  return std::chrono::milliseconds(
      number(name, static_cast<std::uint64_t>(fallback.count()), "number of milliseconds", 3'600'000));
}

std::size_t Settings::choice(const char* name, const std::vector<std::string_view>& words) {
  const auto given = text(name);
  if (!given) return 0;
  const auto at = std::find(words.begin(), words.end(), in_lower_case(*given));
  if (at != words.end()) return static_cast<std::size_t>(at - words.begin());
  fail(fmt::format("{}: {} is unknown. Use one of: {}.", name, in_quotes(*given), fmt::join(words, ", ")));
  return 0;
}

bool Settings::flag(const char* name) {
  return choice(name, {"0", "1", "false", "true", "no", "yes", "off", "on"}) % 2 == 1;
}

LogLevel Settings::log_level(const char* name, LogLevel fallback) {
  const std::string word = in_lower_case(text(name).value_or(""));
  if (word.empty()) return fallback;
  if (word == "warn") return LogLevel::warning;
  const std::vector<std::string_view> words{"debug", "info", "warning", "error"};
  const std::size_t chosen = choice(name, words);
  return words[chosen] == word ? static_cast<LogLevel>(chosen) : fallback;
}

std::string Settings::ip_address(const char* name, const std::string& fallback) {
  std::string address = text(name).value_or(fallback);
  if (address.starts_with('[') && address.ends_with(']')) address = address.substr(1, address.size() - 2);
  if (in_lower_case(address) == "localhost") return "127.0.0.1";
  if (is_ip_address(address)) return address;
  fail(fmt::format("{}: {} is not an IP address.", name, in_quotes(address)));
  return fallback;
}

std::vector<NodeUrl> Settings::origins(const char* name) {
  std::string why;
  auto parsed = parse_origins(text(name).value_or(""), why);
  if (parsed) return *std::move(parsed);
  fail(fmt::format("{}: {}", name, why));
  return {};
}

std::optional<NodeUrl> Settings::url(const char* name, std::string_view typed, std::string_view scheme) {
  std::string why;
  auto parsed = parse_typed_url(typed, scheme, why);
  if (!parsed) fail(fmt::format("{}: {} {}. Use http://host:port.", name, in_quotes(typed), why));
  return parsed;
}

void Settings::fail(std::string sentence) {
  if (problem_.empty()) problem_ = std::move(sentence);
}

std::vector<std::string> unknown_variables(const char* const* environment, const std::vector<std::string_view>& known,
                                           const std::vector<std::string_view>& prefixes) {
  std::vector<std::string> sentences;
  for (; environment != nullptr && *environment != nullptr && !known.empty(); ++environment) {
    const std::string_view variable = *environment;
    const std::string_view name = variable.substr(0, variable.find('='));
    const std::string stem = stem_of(name, prefixes);
    const bool is_set = name.size() < variable.size() && !unwrapped(variable.substr(name.size() + 1)).empty();
    if (!is_set || stem.size() == name.size() || std::find(known.begin(), known.end(), name) != known.end()) continue;
    const auto distance = [&](std::string_view to) { return base::edit_distance(stem, stem_of(to, prefixes)); };
    const auto nearest = std::min_element(known.begin(), known.end(),
                                          [&](auto one, auto other) { return distance(one) < distance(other); });
    sentences.push_back(fmt::format("{} is unknown, and has no effect.", printable(name)));
    if (base::is_typo_of(stem, stem_of(*nearest, prefixes)))
      sentences.back() += fmt::format(" Did you mean {}?", *nearest);
  }
  std::sort(sentences.begin(), sentences.end());
  return sentences;
}

std::vector<std::string> unknown_variables(const std::vector<std::string_view>& known,
                                           const std::vector<std::string_view>& prefixes) {
  return unknown_variables(platform::environment(), known, prefixes);
}

}  // namespace libraft::http
