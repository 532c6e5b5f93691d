// simulate_main(): the whole program around simulate(). docs/using/simulation.md is the guide.
#include "platform/signals.hpp"
#include "run/faults/kinds.hpp"
#include "run/program/arguments.hpp"

#include <libraft/testkit/simulate.hpp>

#include <fmt/format.h>

#include <array>
#include <charconv>
#include <cstdio>
#include <fstream>
#include <span>
#include <string>
#include <string_view>

namespace libraft::testkit {
namespace {

constexpr int kWrongUsage = 2;
constexpr std::string_view kCrashWords = ": crashed in seed ";
constexpr std::size_t kProgramBytesMax = 255;

// A signal handler has no other way to its data.
thread_local volatile std::uint64_t seed_in_flight = 0;
thread_local volatile bool has_seed_in_flight = false;
std::array<char, kProgramBytesMax> program_name;
std::size_t program_name_size = 0;

/// Allocates nothing, because the heap may be corrupt. The standard error has no buffer.
void write_seed_note() {
  if (!has_seed_in_flight) return;
  const std::uint64_t seed = seed_in_flight;
  std::array<char, kProgramBytesMax + 64> line{};
  char* end = line.data();
  end += std::string_view(program_name.data(), program_name_size).copy(end, kProgramBytesMax);
  end += kCrashWords.copy(end, kCrashWords.size());
  end = std::to_chars(end, &line.back(), seed).ptr;
  *end++ = '\n';
  static_cast<void>(std::fwrite(line.data(), 1, static_cast<std::size_t>(end - line.data()), stderr));
}

/// While it exists, a crash prints "raft_sim: crashed in seed 42" to the standard error, and then goes to the previous
/// handler. A process has at most one at a time.
class SeedNote {
 public:
  explicit SeedNote(std::string_view program) {
    program_name_size = program.copy(program_name.data(), program_name.size());
    platform::set_crash_handler(write_seed_note);
  }
  ~SeedNote() {
    has_seed_in_flight = false;
    platform::set_crash_handler(nullptr);
  }
  SeedNote(const SeedNote&) = delete;
  SeedNote& operator=(const SeedNote&) = delete;

  /// Notes that this thread now runs `seed`.
  static void note(std::uint64_t seed) {
    seed_in_flight = seed;
    has_seed_in_flight = true;
  }
};

void print_help(const SimulateProgram& program, std::string_view command) {
  fmt::print(
      "{} Each seed is one run, which can be repeated exactly.\n\n"
      "Exit status: 0 no violation, 1 a rule was violated, 2 wrong options, 3 some rare situation never occurred "
      "(checked from 1000 seeds on).\n"
      "Usage: {} [OPTIONS]\n\nOptions:\n{}\n",
      program.about.empty() ? "Simulates clusters of a service and injects faults." : program.about, command,
      help_of_flags());
}

/// Returns false if the page cannot be written.
bool write_record(const Service& service, const Arguments& arguments) {
  SeedNote::note(arguments.options.first_seed);
  const RunRecord run = record(service, arguments.options);
  if (arguments.trace) static_cast<void>(std::fwrite(run.trace.data(), 1, run.trace.size(), stdout));
  if (!arguments.html) return true;
  std::ofstream file(*arguments.html, std::ios::binary);
  file << run.html;
  file.close();
  return static_cast<bool>(file);
}

int run_and_report(const Service& service, Arguments& arguments, std::string_view name) {
  const auto refuse = [name](std::string_view reason) {
    fmt::print(stderr, "{}: {}\n", name, reason);
    return kWrongUsage;
  };
  if (const std::string reason = complete_options(arguments); !reason.empty()) return refuse(reason);
  if (const std::string reason = validate(service, arguments.options); !reason.empty()) return refuse(reason);
  const SeedNote seed_note(name);
  arguments.options.on_run = SeedNote::note;
  arguments.options.on_finding = [](const FailedRun& run) {
    fmt::print(stderr, "Seed {} violates {}: {}. Searching for a smaller run; --no-shrink skips that.\n", run.seed,
               run.invariant, run.sentence);
  };
  if ((arguments.trace || arguments.html) && !write_record(service, arguments))
    return refuse("cannot write " + *arguments.html);
  const SimulateReport report = simulate(service, arguments.options);
  fmt::print("{}{}{}\n", arguments.counts ? counts_of(report) : "", to_text(report), to_json(report));
  return exit_code(report);
}

}  // namespace

int simulate_main(int argc, const char* const* argv, const Service& service, const SimulateProgram& program) {
  const std::span<const char* const> words(argv, argc > 0 ? static_cast<std::size_t>(argc) : 0);
  const std::string_view path = words.empty() ? "simulate" : words.front();
  const std::string_view name = path.substr(path.find_last_of('/') + 1);
  Arguments arguments;
  arguments.options.replay_command = program.command.empty() ? shell_quoted(path) : program.command;
  const std::string error = parse_arguments(words.subspan(words.empty() ? 0 : 1), arguments);
  if (arguments.help) {
    print_help(program, arguments.options.replay_command);
  } else if (arguments.version) {
    fmt::print("{} {}\n", name, program.version.empty() ? "(libraft " LIBRAFT_VERSION ")" : program.version);
  } else if (!error.empty()) {
    fmt::print(stderr, "{}\nRun with --help for more information.\n", error);
    return kWrongUsage;
  } else if (arguments.faults == "list") {
    const bool has_hosts = arguments.options.hosts || arguments.placement;
    for (const KindOfFault& kind : kFaultKinds) {
      if (kind.is_known(has_hosts)) fmt::print("{:<24} {}\n", kind.name, kind.description);
    }
  } else {
    return run_and_report(service, arguments, name);
  }
  return 0;
}

}  // namespace libraft::testkit
