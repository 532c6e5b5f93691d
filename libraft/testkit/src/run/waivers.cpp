#include "run/waivers.hpp"

#include "checks/feature_pairs.hpp"

#include <fmt/format.h>

#include <string>
#include <utility>

namespace libraft::testkit {
namespace {

bool has_default_mix(const SimulateOptions& options) {
  return !options.faults && !options.only_events && !options.nodes && !options.seconds && !options.fixed_profile;
}

std::string replay_of_search(const SimulateOptions& options, std::uint64_t first_seed, std::uint64_t seeds) {
  const bool is_code = options.replay_command.empty();
  std::string replay =
      is_code ? fmt::format("SimulateOptions options; options.first_seed = {}; options.seeds = {};", first_seed, seeds)
              : fmt::format("{} --first {} --seeds {}", options.replay_command, first_seed, seeds);
  if (options.hosts) replay += is_code ? " options.hosts = true;" : " --hosts";
  if (options.placement && is_code) replay += fmt::format(" options.placement = {};", *options.placement);
  if (options.placement && !is_code) replay += *options.placement ? " --placement" : " --no-placement";
  return replay;
}

}  // namespace

std::vector<FailedRun> judge_waivers(const Service& service, const SimulateOptions& options,
                                     const SimulateReport& report, std::uint64_t seeds) {
  if (!service.bounds_waivers || !has_default_mix(options) || seeds < kWaiverRunsMin) return {};
  std::vector<FailedRun> violations;
  for (const WaiverKind& kind : kWaiverKinds) {
    const auto used = report.waivers.find(std::string(kind.name));
    const std::uint64_t runs_max = report.seeds * kind.percent_max / 100 + kWaiverMarginRuns;
    if (used == report.waivers.end() || used->second <= runs_max) continue;
    FailedRun violation;
    violation.seed = report.first_seed;
    violation.invariant = kWaiverRule;
    violation.sentence =
        fmt::format("{} of {} runs used the waiver {}, but its share of {} % allows only {}. {}", used->second,
                    report.seeds, kind.name, kind.percent_max, runs_max, kind.description);
    violation.replay = replay_of_search(options, report.first_seed, seeds);
    violations.push_back(std::move(violation));
  }
  return violations;
}

std::vector<FailedRun> judge_pairs(const Service& service, const SimulateOptions& options,
                                   const SimulateReport& report) {
  if (!service.bounds_waivers || !has_default_mix(options) || options.hosts || report.seeds < kPairRunsMin) return {};
  std::vector<FailedRun> violations;
  for (const auto& [pair, count] : report.pairs) {
    if (count != 0) continue;
    violations.push_back({report.first_seed,
                          std::string(kPairRule),
                          fmt::format("In {} runs, these features never met: {}.", report.seeds, pair),
                          replay_of_search(options, report.first_seed, report.seeds),
                          {}});
  }
  return violations;
}

}  // namespace libraft::testkit
