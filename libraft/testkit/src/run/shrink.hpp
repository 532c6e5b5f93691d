// Searches for a smaller run with the same violation: shorter, with fewer kinds of faults and fewer single faults.
#pragma once

#include "placed/placed_run.hpp"
#include "run/trial.hpp"

#include <functional>

namespace libraft::testkit {

/// Removes events from `plan` as long as `fails` returns true (delta debugging). Calls `fails` at most `tries_left`
/// times.
[[nodiscard]] Plan shrink_plan(Plan plan, const std::function<bool(const Plan&)>& fails, std::size_t& tries_left);

/// Makes the report of a violation: shrinks the run if the options ask for it, and adds the command that repeats it.
[[nodiscard]] FailedRun explain(const Service& service, const SimulateOptions& options, const Settings& settings,
                                const Plan& plan, const Finding& finding);
/// Does the same for a run with a placement that has a finding.
[[nodiscard]] FailedRun explain(const Service& service, const SimulateOptions& options, std::uint64_t seed,
                                placed::RunResult result);

}  // namespace libraft::testkit
