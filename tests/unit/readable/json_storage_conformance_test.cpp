// Runs the conformance suite of libraft with json_storage(), on real files and on a simulated disk with faults.
#include "json_storage_fixture.hpp"
#include "support/effort.hpp"
#include "support/temporary_directory.hpp"

#include <libraft/storage/posix_file_system.hpp>
#include <libraft/testkit/storage_conformance.hpp>

#include <iostream>
#include <memory>

namespace libraft::readable::test {
namespace {

void report(const libraft::testkit::ConformanceCheck& check) {
  INFO(check.name << ": " << check.detail);
  CHECK(check.passed);
  if (!check.covered.empty()) std::cout << check.covered << "\n";
}

TEST_CASE("json storage: conforms to Storage on POSIX files") {
  const auto files = libraft::posix_file_system();
  libraft::testkit::run_storage_conformance(
      [&files] {
        auto folder = std::make_shared<libraft::test::TemporaryDirectory>();
        libraft::testkit::StorageMedium medium;
        medium.make = [folder, files] { return make_storage(*files, *folder / "parent/n1"); };
        return medium;
      },
      report);
}

TEST_CASE("json storage: conforms to Storage with a crash and a failure at each call") {
  libraft::testkit::run_file_storage_conformance([](libraft::FileSystem& files) { return make_storage(files); },
                                                 report);
}

TEST_CASE("json storage: recovers from every power failure during short sequences of writes") {
  libraft::testkit::CrashStateBounds bounds = libraft::test::garbling_bounds();
  bounds.garbled_sector_bytes = GENERATE(0u, 4096u);  // without garbling, each 512 bytes are kept or lost by themselves
  if (bounds.garbled_sector_bytes != 0) bounds.second_crash_operations_max = 1;
  if (!libraft::test::is_full_run()) bounds.operations_max = 1;
  libraft::testkit::run_crash_state_conformance([](libraft::FileSystem& files) { return make_storage(files); }, bounds,
                                                report);
}

}  // namespace
}  // namespace libraft::readable::test
