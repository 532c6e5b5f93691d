// raft_sim: runs simulated clusters with faults. docs/simulation.md is the guide.
#include "command_line.hpp"
#include "map_service.hpp"
#include "seed_note.hpp"

#include <fmt/format.h>

#include <cctype>
#include <cstdio>
#include <fstream>
#include <sstream>
#include <string>
#include <vector>

namespace {

using libraft::testkit::SimulateOptions;
using libraft::tools::CommandLine;

constexpr int kFine = 0;
constexpr int kUsage = 2;

struct Arguments {
  SimulateOptions options;
  std::optional<std::uint64_t> seed;
  std::optional<std::uint64_t> first;
  bool trace = false;
  bool counts = false;
  bool no_shrink = false;
  bool no_specification = false;
  std::string html;
  std::string profile = "swarm";
  std::optional<std::string> faults;
  std::optional<std::string> events;
};

std::vector<std::string> split(std::string list) {
  for (char& c : list) c = c == ',' ? ' ' : static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  std::vector<std::string> parts;
  std::istringstream in(list);
  for (std::string part; in >> part;) {
    if (part != "none") parts.push_back(part);
  }
  return parts;
}

void declare(CommandLine& command_line, Arguments& arguments) {
  SimulateOptions& options = arguments.options;
  command_line.whole_number("--seeds", options.seeds, "number of runs, each with its own seed", 1);
  command_line.whole_number("--first", arguments.first, "the first seed (default: 1)");
  command_line.number("--minutes", options.minutes, "start no more runs after this time");
  command_line.whole_number("--jobs", options.jobs, "parallel runs (default: one for each core)");
  command_line.whole_number("--seed", arguments.seed, "run only this seed");
  command_line.flag("--trace", arguments.trace, "with --seed: print everything that happens, line by line");
  command_line.text("--html", arguments.html, "with --seed: write a timeline of the run to this file");
  command_line.whole_number("--nodes", options.nodes, "size of the cluster, 1 to 9 (default: the seed decides)", 1);
  command_line.choice("--profile", arguments.profile, {"swarm", "fixed"},
                      "swarm: the seed decides all options and faults; fixed: always the same moderate ones");
  command_line.text("--faults", arguments.faults,
                    "only these kinds of faults, separated by commas; or none; or list, to list all kinds");
  command_line.text("--events", arguments.events,
                    "with --seed: only the faults with these numbers, separated by commas");
  command_line.number("--seconds", options.seconds, "simulated time with faults (default: the seed decides)");
  command_line.flag("--no-shrink", arguments.no_shrink, "do not search for a smaller run with the same violation");
  command_line.flag("--no-specification", arguments.no_specification,
                    "do not compare each step with the specification (iS11), so that other rules find bugs first");
  command_line.flag("--counts", arguments.counts, "print how often each fault and each rare situation occurred");
}

// Returns a sentence about the first wrong option, or an empty string.
std::string complete(Arguments& arguments) {
  SimulateOptions& options = arguments.options;
  options.fixed_profile = arguments.profile == "fixed";
  options.shrink = !arguments.no_shrink;
  options.specification = !arguments.no_specification;
  if (arguments.seed) {
    if (options.seeds || options.minutes || arguments.first)
      return "--seed is one run. Do not combine it with --seeds, --first or --minutes.";
    options.first_seed = *arguments.seed;
    options.seeds = 1;
  } else if (arguments.trace || !arguments.html.empty() || arguments.events) {
    return "--trace, --html and --events need --seed.";
  }
  if (arguments.first) options.first_seed = *arguments.first;
  if (arguments.faults) options.faults = split(*arguments.faults);
  if (arguments.events) {
    options.only_events.emplace();
    for (const std::string& number : split(*arguments.events)) {
      if (number.find_first_not_of("0123456789") != std::string::npos || number.size() > 9) {
        return "--events takes numbers separated by commas.";
      }
      options.only_events->push_back(std::stoull(number));
    }
  }
  return validate(raft_sim::map_service(), options);
}

void list_faults() {
  for (const auto& kind : libraft::testkit::fault_kinds()) fmt::print("{:<24} {}\n", kind.name, kind.description);
}

bool write_record(const Arguments& arguments) {
  const auto record = libraft::testkit::record(raft_sim::map_service(), arguments.options);
  if (arguments.trace) std::fwrite(record.trace.data(), 1, record.trace.size(), stdout);
  if (arguments.html.empty()) return true;
  std::ofstream file(arguments.html, std::ios::binary);
  file << record.html;
  file.close();
  if (!file) fmt::print(stderr, "raft_sim: cannot write {}\n", arguments.html);
  return static_cast<bool>(file);
}

int run(Arguments& arguments) {
  arguments.options.on_run = raft_sim::note_seed;
  raft_sim::report_seed_on_crash();
  if ((arguments.trace || !arguments.html.empty()) && !write_record(arguments)) return kUsage;
  const auto report = libraft::testkit::simulate(raft_sim::map_service(), arguments.options);
  fmt::print("{}{}{}\n", arguments.counts ? counts_of(report) : "", to_text(report), to_json(report));
  return exit_code(report);
}

}  // namespace

int main(int argc, char** argv) {
  CommandLine command_line(
      "Simulates clusters of a key-value service and injects faults. Each seed is one run, which can be repeated "
      "exactly.\n"
      "\n"
      "Exit status: 0 no violation, 1 a rule was violated, 2 wrong options, 3 some rare situation never occurred "
      "(checked from 1000 seeds on).");
  Arguments arguments;
  declare(command_line, arguments);
  if (const auto end = command_line.parse(argc, argv)) return *end;
  if (arguments.faults == "list") {
    list_faults();
    return kFine;
  }
  if (const std::string reason = complete(arguments); !reason.empty()) {
    fmt::print(stderr, "raft_sim: {}\n", reason);
    return kUsage;
  }
  return run(arguments);
}
