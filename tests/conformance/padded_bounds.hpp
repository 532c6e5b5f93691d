// The bounds of the crash tests for the two logs, whose writes fill whole pages.
//
// One write has up to 56 sectors of 512 bytes, and so thousands of crash states. Short programs tear the writes by
// sectors. Longer programs and second crashes tear them by pages, and also garble each page.
#pragma once

#include <libraft/testkit/storage_conformance.hpp>

#include "support/effort.hpp"

namespace libraft::test {

inline testkit::CrashStateBounds bounds_by_sectors() {
  testkit::CrashStateBounds bounds = slow_build_bounds();
  bounds.operations_max = is_full_run() && !kIsSlowBuild ? 2 : 1;
  bounds.second_crash_operations_max = 0;
  return bounds;
}

inline testkit::CrashStateBounds bounds_by_pages() {
  testkit::CrashStateBounds bounds = garbling_bounds();
  bounds.second_crash_operations_max = 1;
  if (is_full_run() && !kIsSlowBuild) {
    bounds.operations_max = 3;
    bounds.failure_operations_max = 2;
  }
  return bounds;
}

}  // namespace libraft::test
