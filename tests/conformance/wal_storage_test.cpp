// The durable storage follows the rules of Storage, and survives every crash that the simulated disk can cause.
#include <libraft/storage/wal_storage.hpp>
#include <libraft/testkit/storage_conformance.hpp>

#include "padded_bounds.hpp"
#include "support/catch.hpp"
#include "support/effort.hpp"
#include "support/lazy_storage.hpp"

namespace libraft::test {
namespace {

void require_passed(const testkit::ConformanceCheck& check) {
  INFO(check.name << ": " << check.detail);
  CHECK(check.passed);
}

/// Small files, so that the log often begins a new one.
std::unique_ptr<Storage> small_wal(FileSystem& files) {
  return wal_storage("data", {.files = &files, .segment_bytes = 4096});
}

std::unique_ptr<Storage> lazy_wal(FileSystem& files) {
  return std::make_unique<LazyStorage>(small_wal(files));
}

}  // namespace

TEST_CASE("the durable storage follows the rules on a disk that fails") {
  testkit::run_file_storage_conformance(small_wal, require_passed);
}

TEST_CASE("the durable storage recovers from every state that a crash can leave") {
  testkit::run_crash_state_conformance(small_wal, bounds_by_sectors(), require_passed);
}

TEST_CASE("the durable storage keeps all acknowledged data if a crash garbles a sector that is being written") {
  testkit::run_crash_state_conformance(GENERATE(&small_wal, &lazy_wal), bounds_by_pages(), require_passed);
}

TEST_CASE("the lazily opened durable storage follows the rules on a disk that fails") {
  testkit::run_file_storage_conformance(lazy_wal, require_passed);
}

TEST_CASE("the lazily opened durable storage recovers from every state that a crash can leave") {
  testkit::run_crash_state_conformance(lazy_wal, bounds_by_sectors(), require_passed);
}

}  // namespace libraft::test
