// placement_sim: simulates clusters of hosts whose placement changes under faults. See docs/internals/checks.md.
#include "placement/trial.hpp"

#include <fmt/format.h>

#include <cstdint>
#include <cstdio>
#include <exception>
#include <string>
#include <vector>

int main(int argc, char** argv) try {
  const std::vector<std::string> words(argv + 1, argv + argc);
  if (words.empty() || words.size() > 2) {
    std::fputs("Usage: placement_sim FIRST COUNT, or placement_sim SEED for the logs of one run\n", stderr);
    return 2;
  }
  const std::uint64_t first = std::stoull(words[0]);
  const std::uint64_t count = words.size() == 2 ? std::stoull(words[1]) : 1;
  std::uint64_t failed = 0;
  for (std::uint64_t seed = first; seed - first < count; ++seed) {
    const std::string violation = placement_test::run_trial(seed, words.size() == 1);
    if (violation.empty()) continue;
    ++failed;
    const std::size_t colon = violation.find(':');
    fmt::print("VIOLATION of {} by seed {}\n {}\n", violation.substr(0, colon), seed, violation.substr(colon + 1));
    static_cast<void>(std::fflush(stdout));
  }
  fmt::print("{} of {} seeds have passed\n", count - failed, count);
  return failed == 0 ? 0 : 1;
} catch (const std::exception& error) {
  std::fputs(error.what(), stderr);
  return 2;
}
