#include <libraft/http/typed_input.hpp>

#include "base/printable.hpp"

#include <libraft/http/json.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>

namespace libraft::http {
namespace {

constexpr std::size_t kNameBytesMax = 128;

std::string_view without_space(std::string_view text) {
  constexpr std::string_view kSpace = " \t\r\n";
  text.remove_prefix(std::min(text.find_first_not_of(kSpace), text.size()));
  return text.substr(0, text.find_last_not_of(kSpace) + 1);
}

bool is_ascii_control(char c) {
  return static_cast<unsigned char>(c) < 0x20 || c == 0x7f;
}

/// Returns an empty text for a character that people see for what it is.
std::string_view kind_of_lookalike(char32_t code) {
  const auto is_in = [code](char32_t first, char32_t last) { return code >= first && code <= last; };
  if (code == 0xa0 || code == 0x2007 || code == 0x202f) return "a no-break space";
  if (code == '\t' || code == 0x1680 || is_in(0x2000, 0x200a) || code == 0x205f || code == 0x3000)
    return "an unusual space";
  // The combining diacritical marks, and the voicing marks of kana.
  if (is_in(0x300, 0x36f) || is_in(0x3099, 0x309a)) return "a decomposed accent";
  if (is_in(0x1100, 0x11ff)) return "a decomposed Hangul syllable";
  // The soft hyphen, the joiners and the variation selectors.
  const bool is_invisible = code == 0xad || is_in(0x200c, 0x200d) || is_in(0xfe00, 0xfe0f);
  return is_invisible || (code != '\n' && base::is_control(code)) ? "an invisible character" : "";
}

}  // namespace

std::string_view unwrapped(std::string_view text) {
  text = without_space(text);
  // In "a","b" the quotes belong to the elements.
  const bool is_quoted = text.size() >= 2 && (text.front() == '"' || text.front() == '\'') &&
                         text.find(text.front(), 1) == text.size() - 1;
  return is_quoted ? without_space(text.substr(1, text.size() - 2)) : text;
}

std::vector<std::string> split_list(std::string_view list, std::string_view separators) {
  std::vector<std::string> elements;
  for (list = unwrapped(list); !list.empty();) {
    const std::string_view element = list.substr(0, list.find_first_of(separators));
    list.remove_prefix(std::min(element.size() + 1, list.size()));
    if (!unwrapped(element).empty()) elements.emplace_back(unwrapped(element));
  }
  return elements;
}

std::string in_lower_case(std::string_view text) {
  std::string lower(text);
  for (char& c : lower) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  }
  return lower;
}

std::string printable(std::string_view text) {
  return base::printable(text);
}

std::string in_quotes(std::string_view text) {
  constexpr std::size_t kShown = 80;
  return '"' + printable(text.substr(0, kShown)) + (text.size() > kShown ? "...\"" : "\"");
}

std::optional<NodeUrl> parse_typed_url(std::string_view text, std::string_view scheme, std::string& why) {
  text = unwrapped(text);
  if (text.find("://") != std::string_view::npos) return parse_node_url(text, why);
  auto url = parse_node_url(fmt::format("{}://{}", scheme, text), why);
  // A host alone could mean the port of the scheme, or the usual one of the program.
  const bool has_port = text.find(':', text.starts_with('[') ? text.find(']') : 0) != std::string_view::npos;
  if (!url || has_port) return url;
  why = "has no port";
  return std::nullopt;
}

std::string node_name_problem(std::string_view name) {
  const auto problem = [name](const std::string& what) { return fmt::format("{} {}", in_quotes(name), what); };
  if (name.empty()) return "a name is empty";
  if (name.size() > kNameBytesMax) return problem(fmt::format("is longer than {} bytes", kNameBytesMax));
  if (name == "." || name == "..") return problem("is not a valid folder name");
  if (name.find_first_of("/\\") != std::string_view::npos) return problem("contains a slash");
  if (std::any_of(name.begin(), name.end(), is_ascii_control)) return problem("contains a control character");
  if (!json::is_valid_utf8(name)) return problem("is not valid UTF-8");
  return {};
}

std::optional<std::string> lookalike_warning(std::string_view setting, std::string_view value) {
  while (!value.empty()) {
    const base::Character character = base::first_character(value);
    const std::string_view kind = character.is_valid ? kind_of_lookalike(character.code) : "invalid UTF-8";
    if (!kind.empty()) {
      const std::string which = character.is_valid ? fmt::format("U+{:04X}", static_cast<std::uint32_t>(character.code))
                                                   : printable(value.substr(0, 1));
      return fmt::format(
          "{} contains {} ({}), so it gives another id than a text that looks the same. All nodes need the same bytes.",
          setting, kind, which);
    }
    value.remove_prefix(character.bytes);
  }
  return std::nullopt;
}

}  // namespace libraft::http
