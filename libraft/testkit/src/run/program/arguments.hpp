// Arguments: the command line of simulate_main(). It has a parser of its own, so that users of the testkit need no
// further library. Spellings and messages are those of the other tools.
#pragma once

#include <libraft/testkit/simulate.hpp>

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace libraft::testkit {

struct Arguments {
  SimulateOptions options;
  std::optional<std::uint64_t> seed;
  std::optional<std::uint64_t> first;
  bool help = false;
  bool version = false;
  bool trace = false;
  bool counts = false;
  bool placement = false;
  bool no_placement = false;
  bool no_shrink = false;
  bool no_specification = false;
  std::optional<std::string> html;
  std::optional<std::string> faults;
  std::optional<std::string> events;
};

/// Reads the words after the name of the program. Returns a sentence about the first wrong one, or an empty string.
[[nodiscard]] std::string parse_arguments(std::span<const char* const> words, Arguments& arguments);
/// Fills in `arguments.options`. Returns a sentence if the arguments do not fit together, or an empty string.
[[nodiscard]] std::string complete_options(Arguments& arguments);
/// Returns a line for each flag.
[[nodiscard]] std::string help_of_flags();
/// Returns `word` in a form that a POSIX shell reads as the name of a program.
[[nodiscard]] std::string shell_quoted(std::string_view word);

}  // namespace libraft::testkit
