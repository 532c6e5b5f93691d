#include "output.hpp"

#include "base/printable.hpp"

#include <libraft/http/typed_input.hpp>

#include <fmt/format.h>
#include <unistd.h>

#include <cstdint>

namespace raftctl {

std::string_view error_word_of(ExitCode code) {
  return code == kUsage ? "usage" : code == kUnknown ? "outcome_unknown" : "not_done";
}

std::string failure_json(ExitCode code, std::string_view message) {
  json::Writer out;
  out.begin_object().member("ok", false).member("error", error_word_of(code));
  out.member("message", libraft::base::printable(message, "\n")).end_object();
  return out.take().value_or("{}");
}

/// Outside its strings, JSON has no control characters but white space. Within them, an escape keeps the value.
std::string printable_json(std::string_view json) {
  std::string shown;
  while (!json.empty()) {
    const libraft::base::Character character = libraft::base::first_character(json);
    const std::uint32_t code = character.is_valid ? character.code : U'\ufffd';
    if (code < 0x20) {
      shown += ' ';
    } else if (character.is_valid && !libraft::base::is_control(code)) {
      shown += json.substr(0, character.bytes);
    } else if (code <= 0xffff) {
      shown += fmt::format("\\u{:04x}", code);
    } else {  // a surrogate pair (RFC 8259, section 7)
      shown += fmt::format("\\u{:04x}\\u{:04x}", 0xd800 + (code - 0x10000) / 0x400, 0xdc00 + code % 0x400);
    }
    json.remove_prefix(character.bytes);
  }
  return shown;
}

bool write_text(std::FILE* to, std::string_view lines) {
  const std::string shown = libraft::base::printable(lines, "\n");
  return std::fwrite(shown.data(), 1, shown.size(), to) == shown.size() && std::fflush(to) == 0;
}

std::string size_text(std::uint64_t bytes) {
  if (bytes < 1024) return counted(bytes, "byte");
  double size = static_cast<double>(bytes) / 1024;
  std::string_view prefixes = "KMGT";
  for (; size >= 1024 && prefixes.size() > 1; prefixes.remove_prefix(1)) size /= 1024;
  return fmt::format("{:.1f} {}iB", size, prefixes.front());
}

void confirm(const Arguments& given, std::string_view consequence) {
  // A script that captures the standard error would hide the question, and hang.
  if (given.is_confirmed || isatty(STDIN_FILENO) == 0 || isatty(STDERR_FILENO) == 0) return;
  write_text(stderr, fmt::format("{}\nContinue? [y/N] ", consequence));
  std::string line;
  for (int c = std::getchar(); c != EOF && c != '\n'; c = std::getchar()) line += static_cast<char>(c);
  const std::string word = libraft::http::in_lower_case(libraft::http::unwrapped(line));
  if (word != "y" && word != "yes") throw Failure(kNotDone, "Nothing was changed.");
}

}  // namespace raftctl
