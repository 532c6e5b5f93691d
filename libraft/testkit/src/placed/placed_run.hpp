// A run with a placement: an operator changes the cluster and makes mistakes, while faults strike and clients work.
// Then all faults end; see Ending.
#pragma once

#include "run/trial.hpp"

#include <libraft/testkit/simulate.hpp>

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

namespace libraft::testkit::placed {

/// Returns true if the run of this seed has a placement.
[[nodiscard]] bool has_placement(const Service& service, const SimulateOptions& options, std::uint64_t seed);

/// See FailedRun::replay.
[[nodiscard]] std::string replay_of(const SimulateOptions& options, std::uint64_t seed);

struct RunResult {
  TrialResult trial;
  std::optional<FailedRun> violation;
};

/// `watcher` and `on_line` may be null; see Stage. An exception from the service becomes a violation.
[[nodiscard]] RunResult run_seed(const Service& service, const SimulateOptions& options, std::uint64_t seed,
                                 Watcher* watcher = nullptr, std::function<void(std::string_view)> on_line = {});

}  // namespace libraft::testkit::placed
