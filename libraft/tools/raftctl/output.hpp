// The output of raftctl: text that cannot control a terminal, or JSON.
#pragma once

#include "base/printable.hpp"
#include "commands.hpp"

#include <cstdint>
#include <cstdio>
#include <string>
#include <string_view>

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
/// Returns a text such as "1.5 MiB".
[[nodiscard]] std::string size_text(std::uint64_t bytes);
/// At a terminal, shows what the command will destroy, and throws Failure unless the user agrees.
void confirm(const Arguments& given, std::string_view consequence);

}  // namespace raftctl
