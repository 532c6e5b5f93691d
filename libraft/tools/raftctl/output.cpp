#include "output.hpp"

#include "base/printable.hpp"

#include <libraft/http/typed_input.hpp>

#include <fmt/format.h>
#include <unistd.h>

#include <atomic>
#include <cstdint>

namespace raftctl {
namespace {

std::atomic<bool> has_transient_line = false;

}  // namespace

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
  if (has_transient_line.exchange(false)) std::fputs("\r\x1b[K", stderr);
  const std::string shown = libraft::base::printable(lines, "\n");
  return std::fwrite(shown.data(), 1, shown.size(), to) == shown.size() && std::fflush(to) == 0;
}

/// The terminal must not wrap the line, or a carriage return would not lead to its beginning.
void write_transient(std::string_view line) {
  has_transient_line = true;
  std::fputs(fmt::format("\r\x1b[?7l{}\x1b[K\x1b[?7h", libraft::base::printable(line)).c_str(), stderr);
}

std::array<std::string, 3> release_and_sizes(const json::Value& status) {
  const auto size = [&status](const char* name) {
    return status.find(name) == nullptr ? "" : size_text(number_in(status, name));
  };
  return {text_in(status, "release"), size("dataBytes"), size("freeBytes")};
}

std::string version_text(const json::Value& status, bool is_newest) {
  const char* const of_cluster = is_newest ? "newestClusterVersion" : "clusterVersion";
  if (status.find(of_cluster) == nullptr) return {};
  const std::uint64_t machine = number_in(status, is_newest ? "newestStateMachineVersion" : "stateMachineVersion");
  return fmt::format("{}{}{}", number_in(status, of_cluster), machine == 0 ? "" : fmt::format("/{}", machine),
                     is_newest && is_set_in(status, "holdsVersions") ? " (holds)" : "");
}

/// The pages have only whole numbers, and the reader has limited the depth.
void write_value(json::Writer& out, const json::Value& value) {  // NOLINT(misc-no-recursion)
  if (const json::Object* const members = value.object()) {
    out.begin_object();
    for (const json::Member& member : *members) write_value(out.key(member.name), member.value);
    out.end_object();
  } else if (const json::Array* const elements = value.array()) {
    out.begin_array();
    for (const json::Value& element : *elements) write_value(out, element);
    out.end_array();
  } else if (const std::optional<std::uint64_t> number = value.u64()) {
    out.u64(*number);
  } else if (value.string() != nullptr) {
    out.string(*value.string());
  } else {
    value.boolean() != nullptr ? out.boolean(*value.boolean()) : out.null();
  }
}

void copy_members(json::Writer& out, const json::Value& object, std::initializer_list<const char*> names) {
  for (const char* const name : names) {
    if (const json::Value* const member = object.find(name)) write_value(out.key(name), *member);
  }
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
