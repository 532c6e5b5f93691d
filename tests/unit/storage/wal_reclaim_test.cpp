// How wal_storage frees the space of replaced snapshots and compacted segments.
#include "wal_fixture.hpp"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>

namespace libraft::test {
namespace {

constexpr std::size_t kReclaimStepBytes = 1u << 20;
constexpr std::size_t kReplacedBytes = 3 * kReclaimStepBytes;

/// Has a snapshot of kReplacedBytes, and ten large entries in segments of their own.
struct ReclaimBench : WalBench {
  ReclaimBench() {
    storage->close();
    storage = wal_storage("data", {&disk, 4096});
    open();
    for (std::uint64_t index = 1; index <= 10; ++index) {
      run(testkit::Do().entry(testkit::sample_entry(index, 1, std::string(kReclaimStepBytes + 1, 'e'))));
    }
    run(testkit::Do().snapshot(1, 1, std::string(kReplacedBytes, 's')));
  }

  void attend() { REQUIRE_FALSE(storage->reclaim().value()); }
  /// Makes the snapshot and nine segments superfluous.
  void compact() {
    run(testkit::Do().snapshot(9, 1, "small").start(9, 1));
    for (std::uint64_t term = 2; term <= 3; ++term) run(testkit::Do().hard_state(term, std::nullopt));
  }
  void reclaim_all() {
    while (storage->reclaim().value()) {
    }
  }
  [[nodiscard]] std::ptrdiff_t spare_count() const {
    const auto paths = disk.paths();
    return std::count_if(paths.begin(), paths.end(), [](const auto& path) { return path.ends_with(".wal.tmp"); });
  }
};

std::string whole_snapshot(SnapshotReader& reader) {
  std::string bytes(reader.meta().size, '\0');
  REQUIRE(reader.read_at(0, bytes).value() == bytes.size());
  return bytes;
}

}  // namespace

TEST_CASE_METHOD(ReclaimBench, "wal storage: a compaction frees nothing, and reclaim frees it in small steps") {
  attend();
  const std::uint64_t removals = disk.calls(testkit::FileCall::remove);
  compact();
  CHECK(disk.calls(testkit::FileCall::remove) == removals);
  const auto surplus = static_cast<std::uint64_t>(spare_count() - 4);
  REQUIRE(surplus >= 4);
  const std::uint64_t truncations = disk.calls(testkit::FileCall::truncate);
  reclaim_all();
  CHECK(disk.calls(testkit::FileCall::truncate) - truncations == kReplacedBytes / kReclaimStepBytes + surplus);
  CHECK(spare_count() == 4);
  CHECK(difference().empty());
}

TEST_CASE_METHOD(ReclaimBench, "wal storage: without calls of reclaim, a compaction frees the space itself") {
  compact();
  CHECK(spare_count() <= 4);
  CHECK_FALSE(storage->reclaim().value());
}

TEST_CASE_METHOD(ReclaimBench, "wal storage: files that wait for reclaim are freed at once if the space is short") {
  attend();
  compact();
  disk.set_bytes_max(disk.bytes_used());
  CHECK(storage->free_bytes().value() > 8 * kReclaimStepBytes);
  CHECK_FALSE(storage->reclaim().value());
}

TEST_CASE_METHOD(ReclaimBench, "wal storage: a replaced snapshot stays whole while it has a reader") {
  const std::shared_ptr<SnapshotReader> reader = storage->newest_snapshot().value();
  SECTION("of this life of the storage") {}
  SECTION("of an earlier life") {
    storage->close();
    storage = wal_storage("data", {&disk, 4096});
    open();
  }
  attend();
  compact();
  reclaim_all();
  CHECK(whole_snapshot(*reader) == std::string(kReplacedBytes, 's'));
}

TEST_CASE("wal storage: a power failure during reclaim loses nothing") {
  for (std::uint64_t steps = 0;; ++steps) {
    CAPTURE(steps);
    ReclaimBench bench;
    bench.attend();
    bench.compact();
    std::uint64_t taken = 0;
    while (taken < steps && bench.storage->reclaim().value()) ++taken;
    bench.crash(steps);
    REQUIRE(bench.difference().empty());
    if (taken < steps) break;
  }
}

TEST_CASE_METHOD(ReclaimBench, "wal storage: a failed sync of the folder during reclaim is final") {
  attend();
  compact();
  disk.fail_next(testkit::FileCall::sync_directory, errc::io_error);
  Result<bool> has_freed = true;
  while (has_freed && *has_freed) has_freed = storage->reclaim();
  CHECK(has_freed.error() == errc::io_error);
  CHECK(storage->write({}) == errc::io_error);
}

}  // namespace libraft::test
