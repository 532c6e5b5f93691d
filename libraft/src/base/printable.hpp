// Text for a log or a terminal: counts with their nouns, and safe forms of what peers, files and users have written.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

namespace libraft::base {

/// Returns a text such as "1 group" or "2 groups". Pass `plural` if it is not `singular` with an s.
[[nodiscard]] inline std::string counted(std::uint64_t count, std::string_view singular, std::string_view plural = {}) {
  std::string text = std::to_string(count) + ' ';
  text += count == 1 || plural.empty() ? singular : plural;
  if (count != 1 && plural.empty()) text += 's';
  return text;
}

/// The first character of a text in UTF-8. An invalid byte counts as a character of its own.
struct Character {
  char32_t code = 0;
  std::size_t bytes = 1;
  bool is_valid = false;
};

/// `text` must not be empty.
[[nodiscard]] inline Character first_character(std::string_view text) {
  const auto first = static_cast<unsigned char>(text.front());
  if (first < 0x80) return {first, 1, true};
  const std::size_t bytes = first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
  if (first < 0xc0 || first > 0xf4 || text.size() < bytes) return {};
  char32_t code = first & (0x7fu >> bytes);
  for (const char next : text.substr(1, bytes - 1)) {
    const auto byte = static_cast<unsigned char>(next);
    if ((byte & 0xc0u) != 0x80) return {};
    code = code << 6 | (byte & 0x3fu);
  }
  const char32_t least = bytes == 2 ? 0x80 : bytes == 3 ? 0x800 : 0x10000;
  const bool is_valid = code >= least && code <= 0x10ffff && (code < 0xd800 || code > 0xdfff);
  return is_valid ? Character{code, bytes, true} : Character{};
}

/// Returns true if a character can control a terminal, end a line, reorder the text around it, or hide in a name. The
/// joiners U+200C and U+200D do not count, because some scripts need them.
[[nodiscard]] inline bool is_control(char32_t code) {
  constexpr std::array<std::pair<char32_t, char32_t>, 10> kRanges{{
      {0x00, 0x1f},        // C0
      {0x7f, 0x9f},        // DEL and C1
      {0x61c, 0x61c},      // Arabic letter mark
      {0x200b, 0x200b},    // zero width space
      {0x200e, 0x200f},    // directional marks
      {0x2028, 0x202e},    // line and paragraph separators, embeddings and overrides
      {0x2060, 0x206f},    // invisible operators and isolates
      {0xfeff, 0xfeff},    // byte order mark
      {0xfff9, 0xfffb},    // annotations
      {0xe0000, 0xe007f},  // tags
  }};
  if (code >= 0x20 && code < 0x7f) return false;
  return std::any_of(kRanges.begin(), kRanges.end(),
                     [code](const auto& range) { return code >= range.first && code <= range.second; });
}

/// Returns the text with \xNN for each byte of a control character or of invalid UTF-8, except for the characters of
/// ASCII in `kept`. A second call changes nothing, so each layer may make one.
[[nodiscard]] inline std::string printable(std::string_view text, std::string_view kept = {}) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string shown;
  shown.reserve(text.size());
  while (!text.empty()) {
    const Character character = first_character(text);
    const bool stays =
        character.is_valid && (!is_control(character.code) || kept.find(text.front()) != std::string_view::npos);
    for (const char each : text.substr(0, character.bytes)) {
      const auto byte = static_cast<unsigned char>(each);
      if (stays) {
        shown += each;
      } else {
        shown.append({'\\', 'x', kDigits[byte / 16u], kDigits[byte % 16u]});
      }
    }
    text.remove_prefix(character.bytes);
  }
  return shown;
}

}  // namespace libraft::base
