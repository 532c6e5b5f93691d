// The output of raftctl: text that cannot control a terminal, or JSON.
#pragma once

#include "base/printable.hpp"
#include "commands.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdio>
#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

namespace raftctl {

using libraft::base::counted;

/// Returns the field `error` for an exit code other than kDone.
[[nodiscard]] std::string_view error_word_of(ExitCode code);
/// Returns the JSON of a command that has failed: `{"ok":false,"error":"not_done","message":"..."}`.
[[nodiscard]] std::string failure_json(ExitCode code, std::string_view message);
/// Returns the same JSON on one line, with an escape for each control character.
[[nodiscard]] std::string printable_json(std::string_view json);
/// Writes lines for people, with an escape for each other control character. Returns false if that fails.
bool write_text(std::FILE* to, std::string_view lines);
/// Writes one line to the terminal of the standard error, which the next output replaces.
void write_transient(std::string_view line);
/// Returns the cells RELEASE, DATA and FREE for the status of a node or a host. They are empty if it lacks them.
[[nodiscard]] std::array<std::string, 3> release_and_sizes(const json::Value& status);
/// Returns "10", or "10/1" if there is a state machine version.
[[nodiscard]] std::string version_text(const json::Value& status, bool is_newest);
/// Writes a value of a page as it is.
void write_value(json::Writer& out, const json::Value& value);
/// Writes those of these members that `object` has.
void copy_members(json::Writer& out, const json::Value& object, std::initializer_list<const char*> names);
/// Returns a text such as "1.5 MiB".
[[nodiscard]] std::string size_text(std::uint64_t bytes);
/// At a terminal, shows what the command will destroy, and throws Failure unless the user agrees.
void confirm(const Arguments& given, std::string_view consequence);

/// Aligns the rows in columns.
template <std::size_t Columns>
std::string table(const std::vector<std::array<std::string, Columns>>& rows) {
  std::array<std::size_t, Columns> widths{};
  for (const auto& row : rows) {
    for (std::size_t i = 0; i < Columns; ++i) widths[i] = std::max(widths[i], row[i].size());
  }
  std::string text;
  for (const auto& row : rows) {
    for (std::size_t i = 0; i < Columns; ++i) text += fmt::format("{:<{}}  ", row[i], widths[i]);
    text.erase(text.find_last_not_of(' ') + 1);
    text += '\n';
  }
  return text;
}

}  // namespace raftctl
