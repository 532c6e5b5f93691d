// Searches for a smaller run with the same violation: shorter, with fewer kinds of faults and fewer single faults.
#include "run/trial.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <ranges>
#include <utility>

namespace libraft::testkit {
namespace {

constexpr std::size_t kTriesMax = 120;

Plan without(const Plan& plan, std::size_t begin, std::size_t end) {
  Plan rest(plan.begin(), plan.begin() + static_cast<std::ptrdiff_t>(begin));
  rest.insert(rest.end(), plan.begin() + static_cast<std::ptrdiff_t>(end), plan.end());
  return rest;
}

/// Searches for a smaller run that breaks the same rule.
class Shrinker {
 public:
  Shrinker(const Service& service, SimulateOptions options, std::uint64_t seed, TrialResult failed)
      : service_(service), options_(std::move(options)), seed_(seed), failing_(std::move(failed)) {}

  void shrink() {
    // iT1 compares two runs of one seed, so a single run cannot show it.
    if (!options_.shrink || finding().invariant == "iT1") return;
    shorten();
    drop_faults();
    drop_events();
    shorten();
  }

  [[nodiscard]] const SimulateOptions& options() const { return options_; }
  [[nodiscard]] const TrialResult& failing() const { return failing_; }

 private:
  [[nodiscard]] const BrokenRule& finding() const { return failing_.finding.value(); }

  bool fails(const SimulateOptions& options) {
    if (tries_left_ == 0) return false;
    --tries_left_;
    TrialResult smaller = run_seed(service_, options, seed_);
    if (!smaller.finding || smaller.finding->invariant != finding().invariant) return false;
    failing_ = std::move(smaller);
    options_ = options;
    return true;
  }

  /// Ends the phase of faults soon after the violation.
  void shorten() {
    const double found_at = std::chrono::duration<double>(finding().time - TimePoint{}).count();
    const double now = failing_.seconds;
    for (const double length : {1.0, std::ceil(now / 4), std::ceil(now / 2), std::ceil(found_at)}) {
      if (length >= now) continue;
      SimulateOptions shorter = options_;
      shorter.seconds = length;
      if (fails(shorter)) return;
    }
  }

  void drop_faults() {
    std::vector<std::string> names;
    for (const Fault fault : failing_.kinds) names.emplace_back(name_of(fault));
    for (std::size_t i = names.size(); i-- > 0;) {
      SimulateOptions fewer = options_;
      std::vector<std::string> rest = names;
      rest.erase(rest.begin() + static_cast<std::ptrdiff_t>(i));
      fewer.faults = rest;
      if (fails(fewer)) names = std::move(rest);
    }
  }

  void drop_events() {
    Plan events;
    for (const std::uint64_t number : failing_.numbers) events.push_back({number});
    const auto fails_with = [this](const Plan& plan) {
      SimulateOptions fewer = options_;
      fewer.only_events = plan | std::views::transform(&FaultEvent::number) | std::ranges::to<std::vector>();
      return fails(fewer);
    };
    std::size_t tries = tries_left_;
    static_cast<void>(shrink_plan(std::move(events), fails_with, tries));
  }

  const Service& service_;
  SimulateOptions options_;
  const std::uint64_t seed_;
  TrialResult failing_;
  std::size_t tries_left_ = kTriesMax;
};

/// Returns the options without the number of nodes if the seed draws the same cluster. The faults decide on spare
/// nodes, so fewer faults can mean another cluster.
SimulateOptions without_drawn_nodes(const SimulateOptions& options, std::uint64_t seed) {
  SimulateOptions drawn = options;
  drawn.nodes.reset();
  const SimulationOptions with = settings_of(seed, options).simulation;
  const SimulationOptions without = settings_of(seed, drawn).simulation;
  return with.nodes == without.nodes && with.first_voters == without.first_voters ? drawn : options;
}

std::string replay_as_command(const SimulateOptions& options, std::uint64_t seed) {
  std::string command = fmt::format("{} --seed {}", options.replay_command, seed);
  if (options.placement == true) {
    command += " --placement";
  } else if (options.hosts) {
    command += options.placement == false ? " --hosts --no-placement" : " --hosts";
  }
  if (options.fixed_profile) command += " --profile fixed";
  if (!options.specification) command += " --no-specification";
  if (options.nodes) command += fmt::format(" --nodes {}", *options.nodes);
  if (options.seconds) command += fmt::format(" --seconds {}", *options.seconds);
  if (options.faults) {
    const std::string names = fmt::format("{}", fmt::join(*options.faults, ","));
    command += fmt::format(" --faults {}", names.empty() ? "none" : names);
  }
  if (options.only_events) {
    const std::string events = fmt::format("{}", fmt::join(*options.only_events, ","));
    command += fmt::format(" --events {}", events.empty() ? "none" : events);
  }
  return command;
}

std::string replay_as_code(const SimulateOptions& options, std::uint64_t seed) {
  std::string code = fmt::format("SimulateOptions options; options.first_seed = {};", seed);
  if (options.hosts) code += " options.hosts = true;";
  if (options.hosts && options.placement) code += fmt::format(" options.placement = {};", *options.placement);
  if (options.fixed_profile) code += " options.fixed_profile = true;";
  if (!options.specification) code += " options.specification = false;";
  if (options.nodes) code += fmt::format(" options.nodes = {};", *options.nodes);
  if (options.seconds) code += fmt::format(" options.seconds = {};", *options.seconds);
  if (options.faults) {
    std::vector<std::string> names;
    for (const std::string& name : *options.faults) names.push_back('"' + name + '"');
    code += fmt::format(" options.faults = std::vector<std::string>{{{}}};", fmt::join(names, ", "));
  }
  if (options.only_events) {
    code +=
        fmt::format(" options.only_events = std::vector<std::uint64_t>{{{}}};", fmt::join(*options.only_events, ", "));
  }
  return code;
}

FailedRun failed_run(const TrialResult& failed, const SimulateOptions& replay, std::uint64_t seed) {
  const BrokenRule& finding = failed.finding.value();
  const double at = std::chrono::duration<double>(finding.time.time_since_epoch()).count();
  return {seed,
          finding.invariant,
          fmt::format("at {:.6f} s: {}", at, finding.sentence),
          (replay.replay_command.empty() ? replay_as_code : replay_as_command)(replay, seed),
          failed.plan,
          failed.plan.size()};
}

}  // namespace

Plan shrink_plan(Plan plan, const std::function<bool(const Plan&)>& fails, std::size_t& tries_left) {
  const auto try_it = [&](const Plan& candidate) {
    if (tries_left == 0) return false;
    --tries_left;
    return fails(candidate);
  };
  if (!plan.empty() && try_it({})) return {};
  for (std::size_t piece = (plan.size() + 1) / 2; piece > 0 && tries_left > 0;) {
    bool is_smaller = false;
    for (std::size_t begin = 0; begin < plan.size();) {
      Plan rest = without(plan, begin, std::min(begin + piece, plan.size()));
      if (!rest.empty() && try_it(rest)) {
        plan = std::move(rest);
        is_smaller = true;
      } else {
        begin += piece;
      }
    }
    if (piece == 1 && !is_smaller) break;
    piece = std::max<std::size_t>(std::min(piece / 2, plan.size()), 1);
  }
  return plan;
}

FailedRun explain(const Service& service, const SimulateOptions& options, std::uint64_t seed, TrialResult failed) {
  const FailedRun whole = failed_run(failed, options, seed);
  if (options.shrink && options.on_finding) options.on_finding(whole);
  const bool draws_nodes = !options.nodes && !options.hosts;
  SimulateOptions sized = options;
  if (draws_nodes) sized.nodes = settings_of(seed, options).simulation.nodes;
  Shrinker shrinker(service, sized, seed, std::move(failed));
  shrinker.shrink();
  FailedRun violation = failed_run(
      shrinker.failing(), draws_nodes ? without_drawn_nodes(shrinker.options(), seed) : shrinker.options(), seed);
  violation.plan_before = whole.plan_before;
  return violation;
}

}  // namespace libraft::testkit
