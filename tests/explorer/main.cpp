// raft_explore visits all states that a small cluster of real Cores can reach. README.md beside it explains the
// bounds and the output.
#include "checks/invariant_names.hpp"
#include "command_line.hpp"
#include "explorer/bounds.hpp"
#include "explorer/scenario.hpp"
#include "explorer/search.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <string>

namespace {

using namespace libraft::testkit::explore;

constexpr int kFine = 0;
constexpr int kViolation = 1;
constexpr int kUsage = 2;

struct Arguments {
  std::string bound = "two-terms";
  double minutes = 60;
  std::size_t memory_mib = 8192;
  bool list = false;
};

/// The results of all starts of a bound together.
struct Total {
  std::size_t states = 0;
  std::size_t depth = 0;
  std::size_t violations = 0;
  bool complete = true;
};

class Stopwatch {
 public:
  [[nodiscard]] double seconds() const {
    return std::chrono::duration<double>(std::chrono::steady_clock::now() - begin_).count();
  }

 private:
  std::chrono::steady_clock::time_point begin_ = std::chrono::steady_clock::now();
};

void list_bounds() {
  for (const Bound& bound : bounds()) {
    fmt::print("{:17} {}\n", bound.name, bound.about);
    for (const Start& start : bound.starts) fmt::print("{:17}   from {}\n", "", start.name);
  }
}

void explore_start(const Start& start, const SearchLimits& limits, Total& total) {
  const Stopwatch stopwatch;
  Catalogue catalogue(start.shape, {});
  const SearchResult result = explore(catalogue, start, limits);
  fmt::print("from {}: {} states, depth {}, {} transitions, {} states of nodes, {} messages, {:.1f} s, {}\n",
             start.name, result.states, result.depth, result.transitions, catalogue.nodes(), catalogue.messages(),
             stopwatch.seconds(), result.is_complete ? "complete" : "not complete");
  for (std::size_t bit = 0; bit < kCoverageNames.size(); ++bit) {
    if ((start.must_reach & result.coverage & 1U << bit) != 0) fmt::print("  reached: {}\n", kCoverageNames.at(bit));
  }
  if (result.violation) {
    ++total.violations;
    fmt::print("\nviolation: {}\n{}\n", libraft::testkit::with_invariant_name(result.violation->rule),
               scenario(catalogue, *result.violation));
  }
  total.states += result.states;
  total.depth = std::max(total.depth, result.depth);
  total.complete = total.complete && result.is_complete;
}

int run(const Arguments& arguments) {
  const Bound* bound = find_bound(arguments.bound);
  if (bound == nullptr) {
    fmt::print(stderr, "--bound: \"{}\" is not a bound. --list prints all bounds.\n", arguments.bound);
    return kUsage;
  }
  fmt::print("bound {}: {}\n", bound->name, bound->about);
  const Stopwatch stopwatch;
  SearchLimits limits;
  limits.memory_bytes = arguments.memory_mib << 20;
  limits.is_time_up = [&] { return stopwatch.seconds() > 60 * arguments.minutes; };
  Total total;
  for (const Start& start : bound->starts) {
    explore_start(start, limits, total);
    std::fflush(stdout);
    if (total.violations != 0) break;
  }
  total.complete = total.complete && total.violations == 0;
  fmt::print("{} distinct states, depth {}, {:.1f} s\n", total.states, total.depth, stopwatch.seconds());
  fmt::print("{{\"bound\":\"{}\",\"states\":{},\"depth\":{},\"complete\":{},\"violations\":{}}}\n", bound->name,
             total.states, total.depth, total.complete, total.violations);
  return total.violations == 0 ? kFine : kViolation;
}

}  // namespace

int main(int argc, char** argv) {
  libraft::tools::CommandLine command_line(
      "Visits and checks every state that a small cluster can reach within a bound.");
  Arguments arguments;
  command_line.text("--bound", arguments.bound, "the bound to explore; --list prints all");
  command_line.number("--minutes", arguments.minutes, "stop after this many minutes", 0.001);
  command_line.whole_number("--memory", arguments.memory_mib, "stop after using about this much memory, in MiB", 1);
  command_line.flag("--list", arguments.list, "list the bounds");
  if (const auto end = command_line.parse(argc, argv)) return *end;
  if (arguments.list) {
    list_bounds();
    return kFine;
  }
  return run(arguments);
}
