// The text and the exit status for the result of simulate().
#include "run/waivers.hpp"

#include "base/printable.hpp"
#include "checks/feature_pairs.hpp"
#include "checks/invariant_names.hpp"

#include <libraft/testkit/simulate.hpp>

#include <fmt/format.h>

#include <algorithm>

namespace libraft::testkit {
namespace {

constexpr std::uint64_t kSeedsForAllMarks = 1000;

std::uint64_t marks_hit(const SimulateReport& report) {
  return static_cast<std::uint64_t>(
      std::count_if(report.marks.begin(), report.marks.end(), [](const auto& mark) { return mark.second > 0; }));
}

bool lacks_marks(const SimulateReport& report) {
  return report.seeds >= kSeedsForAllMarks && marks_hit(report) < report.marks.size();
}

std::string table(std::string_view title, const std::map<std::string, std::uint64_t>& counts) {
  if (counts.empty()) return {};
  std::string text = fmt::format("{}:\n", title);
  for (const auto& [name, count] : counts) text += fmt::format("  {:>12}  {}\n", count, name);
  return text;
}

std::string waivers_line(const SimulateReport& report) {
  const auto most = std::max_element(report.waivers.begin(), report.waivers.end(),
                                     [](const auto& a, const auto& b) { return a.second < b.second; });
  if (most == report.waivers.end()) return "  no waiver was used\n";
  return fmt::format("  {} of {} waivers used, most often {} (in {} of {} runs)\n", report.waivers.size(),
                     kWaiverKinds.size(), most->first, most->second, report.seeds);
}

std::string waivers_json(const SimulateReport& report) {
  std::string members;
  for (const auto& [name, runs] : report.waivers)
    members += fmt::format("{}\"{}\":{}", members.empty() ? "" : ",", name, runs);
  return "{" + members + "}";
}

std::string to_text(const FailedRun& violation) {
  const std::string invariant = with_invariant_name(violation.invariant);
  if (violation.invariant == kWaiverRule || violation.invariant == kPairRule) {
    return fmt::format("VIOLATION of {} by the search\n  {}\n  repeat it with: {}\n", invariant, violation.sentence,
                       violation.replay);
  }
  std::string text = fmt::format("VIOLATION of {} by seed {}\n  {}\n", invariant, violation.seed, violation.sentence);
  const std::size_t left = violation.plan.size();
  if (left == violation.plan_before) {
    text += fmt::format("  The run has {}:\n", base::counted(left, "fault"));
  } else if (left != 0) {
    text += fmt::format("  {} of {} faults {} enough to cause it:\n", left, violation.plan_before,
                        left == 1 ? "is" : "are");
  } else {
    text += fmt::format("  None of {} is needed to cause it.\n", base::counted(violation.plan_before, "fault"));
  }
  for (const std::string& event : violation.plan) text += fmt::format("    {}\n", event);
  return text + fmt::format("  repeat it with: {}\n", violation.replay);
}

}  // namespace

std::string to_text(const SimulateReport& report) {
  const double real = std::max(report.real_seconds, 1e-9);
  const std::uint64_t last_seed = report.first_seed + std::max<std::uint64_t>(report.seeds, 1) - 1;
  std::string text = report.seeds == 1
                         ? fmt::format("1 run (seed {}): ", report.first_seed)
                         : fmt::format("{} runs (seeds {} to {}): ", report.seeds, report.first_seed, last_seed);
  text += report.violations.empty()       ? "no violation\n"
          : report.violations.size() == 1 ? "1 violation\n"
                                          : fmt::format("{} violations\n", report.violations.size());
  text += fmt::format("  {:.1f} simulated minutes in {:.1f} s, {:.0f} times faster than real time\n",
                      report.simulated_hours * 60, report.real_seconds, report.simulated_hours * 3600 / real);
  text += fmt::format("  {} completed requests, {} crashes\n", report.requests, report.crashes);
  text += fmt::format("  {} of {} rare situations occurred\n", marks_hit(report), report.marks.size());
  if (lacks_marks(report)) {
    text += "  These never occurred, so the runs prove little about them:\n";
    for (const auto& [mark, count] : report.marks) {
      if (count == 0) text += fmt::format("    {}\n", mark);
    }
  }
  text += waivers_line(report);
  for (const FailedRun& violation : report.violations) text += to_text(violation);
  return text;
}

std::string counts_of(const SimulateReport& report) {
  return table("Faults (number of runs, or number of strikes if they strike at certain times)", report.faults) +
         table("Effects on the simulated cluster", report.effects) + table("Rare situations", report.marks) +
         table("Features that were active at the same moment", report.pairs) +
         table("Waivers (number of runs)", report.waivers);
}

int exit_code(const SimulateReport& report) {
  if (!report.violations.empty()) return 1;
  return lacks_marks(report) ? 3 : 0;
}

std::string to_json(const SimulateReport& report) {
  return fmt::format(
      "{{\"seeds\":{},\"first_seed\":{},\"simulated_hours\":{:.4f},\"real_seconds\":{:.3f},\"jobs\":{},\"events\":{},"
      "\"violations\":{},\"marks_hit\":{},\"marks_total\":{},\"requests\":{},\"crashes\":{},\"waivers\":{}}}",
      report.seeds, report.first_seed, report.simulated_hours, report.real_seconds, report.jobs, report.events,
      report.violations.size(), marks_hit(report), report.marks.size(), report.requests, report.crashes,
      waivers_json(report));
}

}  // namespace libraft::testkit
