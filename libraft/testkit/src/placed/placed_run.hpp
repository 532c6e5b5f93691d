// A run with a placement: an operator changes the cluster and makes mistakes, while faults strike and clients work.
// Then all faults end; see Ending.
#pragma once

#include "run/trial.hpp"

#include <libraft/testkit/simulate.hpp>

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::testkit::placed {

/// Returns true if the run of this seed has a placement.
[[nodiscard]] bool has_placement(const Service& service, const SimulateOptions& options, std::uint64_t seed);

/// Returns the names that SimulateOptions::faults may have.
[[nodiscard]] std::vector<std::string> fault_names();

struct RunResult {
  TrialResult trial;
  // What a smaller run may leave out.
  std::vector<std::string> faults = {};
  std::vector<std::uint64_t> events = {};
  double seconds = 0;

  std::vector<std::string> plan = {};  ///< see Stage
};

/// `watcher` and `on_line` may be null; see Stage. An exception from the service becomes a violation.
[[nodiscard]] RunResult run_seed(const Service& service, const SimulateOptions& options, std::uint64_t seed,
                                 Watcher* watcher = nullptr, std::function<void(std::string_view)> on_line = {});

}  // namespace libraft::testkit::placed
