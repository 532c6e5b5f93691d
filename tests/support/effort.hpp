// Reduces large tests in debug builds and with sanitizers.
#pragma once

#include "slow_build.hpp"

#include <libraft/testkit/storage_conformance.hpp>

namespace libraft::test {

/// Bounds for run_crash_state_conformance that take seconds instead of minutes.
inline testkit::CrashStateBounds slow_build_bounds() {
  testkit::CrashStateBounds bounds;
  bounds.operations_max = 2;
  bounds.second_crash_operations_max = 1;
  bounds.failure_operations_max = 1;
  return bounds;
}

/// The default bounds in the full run of a release build, and otherwise the small ones.
inline testkit::CrashStateBounds usual_bounds() {
  return is_full_run() && !kIsSlowBuild ? testkit::CrashStateBounds{} : slow_build_bounds();
}

/// Bounds that also garble each page that a write touches. A padded write has more states, so the programs are shorter.
inline testkit::CrashStateBounds garbling_bounds() {
  testkit::CrashStateBounds bounds;
  bounds.garbled_sector_bytes = 4096;
  bounds.operations_max = kIsSlowBuild ? 1 : 2;
  bounds.pending_max = bounds.drawn = 5;
  bounds.second_crash_operations_max = is_full_run() && !kIsSlowBuild ? 1 : 0;
  bounds.failure_operations_max = 1;
  return bounds;
}

}  // namespace libraft::test
