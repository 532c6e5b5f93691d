#include <libraft/testkit/storage_conformance.hpp>

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "plain_log_storage.hpp"
#include "support/catch.hpp"
#include "support/effort.hpp"
#include "whole_file_storage.hpp"

using namespace libraft;
using test::Flaw;
using test::LogFlaw;
using testkit::ConformanceCheck;
using testkit::CrashStateBounds;

namespace {

CrashStateBounds bounds_of(std::size_t operations_max) {
  if (test::kIsSlowBuild || (operations_max > 2 && !test::is_full_run())) return test::slow_build_bounds();
  CrashStateBounds bounds;
  bounds.operations_max = operations_max;
  return bounds;
}

/// Returns the names of the failed checks.
std::set<std::string> failures_of(const testkit::FileStorageFactory& make, std::size_t operations_max = 2) {
  std::set<std::string> failed;
  testkit::run_crash_state_conformance(make, bounds_of(operations_max), [&](const ConformanceCheck& check) {
    CHECK(check.passed == check.detail.empty());
    if (check.passed) return;
    UNSCOPED_INFO(check.name << ": " << check.detail);
    failed.insert(check.name);
  });
  return failed;
}

std::set<std::string> failures_of(LogFlaw flaw) {
  return failures_of([=](FileSystem& files) { return test::plain_log_storage(files, flaw); });
}

const std::string kPrefix =
    "after any power failure, the storage recovers all acknowledged data and a prefix of the rest";
const std::string kTwice = "a second recovery gives the same state and the same bytes, and the state is durable";
const std::string kUsable = "the recovered storage accepts a write and keeps it";
const std::string kAgain = "a second power failure, during the recovery or the next write, does no further harm";
const std::string kError = "an I/O error at any call of a program loses no acknowledged data";
const std::string kNoSpace = "on a full disk, a write that returned no_space at any call of a program has no effect";

}  // namespace

TEST_CASE("crash states: a storage that replaces its file passes") {
  CHECK(failures_of([](FileSystem& files) { return test::whole_file_storage(files); }, 3).empty());
}

TEST_CASE("crash states: a storage with an append-only log passes") {
  CHECK(failures_of([](FileSystem& files) { return test::plain_log_storage(files); }, 3).empty());
}

TEST_CASE("crash states: the first check reports what was covered") {
  std::vector<ConformanceCheck> checks;
  CrashStateBounds bounds;
  bounds.operations_max = 1;
  testkit::run_crash_state_conformance([](FileSystem& files) { return test::whole_file_storage(files); }, bounds,
                                       [&](const ConformanceCheck& check) { checks.push_back(check); });
  REQUIRE(checks.size() == 6);
  CHECK(checks.front().covered.substr(0, 13) == "30 programs, ");
  CHECK(checks.back().covered.empty());
}

TEST_CASE("crash states: a storage that syncs no directory is caught") {
  CHECK(failures_of(LogFlaw::syncs_no_directory).count(kPrefix) == 1);
}

TEST_CASE("crash states: a storage that acknowledges before its sync is caught") {
  CHECK(failures_of(LogFlaw::syncs_no_file).count(kPrefix) == 1);
  CHECK(failures_of([](FileSystem& files) {
          return test::whole_file_storage(files, Flaw::syncs_no_file);
        }).count(kPrefix) == 1);
}

TEST_CASE("crash states: a storage that renames before it syncs is caught") {
  CHECK(failures_of(LogFlaw::renames_before_sync).count(kPrefix) == 1);
}

TEST_CASE("crash states: a storage that appends after an unsynced truncation is caught") {
  CHECK(failures_of(LogFlaw::cuts_without_sync).count(kPrefix) == 1);
}

TEST_CASE("crash states: a storage that keeps a torn tail is caught") {
  const auto failed = failures_of(LogFlaw::leaves_the_torn_tail);
  CHECK(failed.count(kUsable) + failed.count(kAgain) > 0);
}

TEST_CASE("crash states: a storage that accepts torn records is caught") {
  CHECK(failures_of(LogFlaw::checks_no_sums).count(kPrefix) == 1);
}

TEST_CASE("crash states: a storage that keeps old configurations is caught") {
  CHECK(failures_of(LogFlaw::keeps_configurations).count(kPrefix) == 1);
}

TEST_CASE("crash states: a storage that returns data that is not durable is caught") {
  const auto make = [](FileSystem& files) { return test::whole_file_storage(files, Flaw::believes_what_it_reads); };
  CHECK(failures_of(make).count(kTwice) == 1);
}

TEST_CASE("crash states: a storage that ignores a failed sync is caught") {
  CHECK(failures_of(LogFlaw::ignores_a_failed_sync) == std::set<std::string>{kError, kNoSpace});
}

TEST_CASE("crash states: a storage that keeps a part of a refused write is caught") {
  CHECK(failures_of(LogFlaw::keeps_what_has_no_room) == std::set<std::string>{kNoSpace});
}

TEST_CASE("crash states: a storage that writes a batch out of order is caught") {
  const auto make = [](FileSystem& files) { return test::whole_file_storage(files, Flaw::writes_out_of_order); };
  CHECK(failures_of(make).count(kPrefix) == 1);
}
