// What --recover keeps of a damaged wal_storage.
#include "support/catch.hpp"
#include "support/temporary_directory.hpp"

#include "base/digest.hpp"
#include "base/index_bump.hpp"

#include <libraft/storage/memory_storage.hpp>
#include <libraft/storage/posix_file_system.hpp>
#include <libraft/storage/recover_cluster.hpp>
#include <libraft/storage/wal_storage.hpp>

#include <fstream>
#include <string>
#include <vector>

namespace libraft::test {
namespace {

/// A log with the entries 1 to 5 in term 1 and 6 to 9 in term 2.
struct DamagedSurvivor {
  DamagedSurvivor() {
    REQUIRE(storage->open());
    REQUIRE_FALSE(storage->format({{7}, {}, {1}, {5}}, {{{{1}, ""}, {{2}, ""}, {{3}, ""}}, {}, {}}));
    std::vector<Entry> log;
    for (std::uint64_t index = 1; index <= 9; ++index) log.push_back({id(index), EntryKind::command, Bytes("command")});
    WriteBatch batch;
    batch.hard_state = HardState{{2}, {}};
    batch.entries = log;
    REQUIRE_FALSE(storage->write(batch));
  }
  static LogId id(std::uint64_t index) { return {{index}, {index <= 5 ? 1u : 2u}}; }
  void take_snapshot(LogId last, std::optional<LogId> new_start) {
    SnapshotMeta meta;
    meta.last = last;
    meta.size = 5;
    meta.digest = base::digest128("state");
    auto writer = storage->create_snapshot(meta);
    REQUIRE(writer);
    REQUIRE_FALSE((*writer)->write("state"));
    REQUIRE_FALSE((*writer)->finish(meta));
    WriteBatch batch;
    batch.new_start = new_start;
    const std::error_code error = storage->publish(*std::move(writer), batch);
    REQUIRE_FALSE(error);
  }
  void damage(const std::string& file, std::uint64_t offset) {
    storage->close();
    std::fstream(directory / file, std::ios::in | std::ios::out).seekp(static_cast<std::streamoff>(offset)).put('#');
  }
  void damage_entry(std::uint64_t index) {
    std::string file;
    std::uint64_t offset = 0;
    const auto visit = [&](const WalRecord& record) {
      if (record.kind != WalRecord::Kind::command || record.id != id(index)) return;
      file = record.file;
      offset = record.offset + record.bytes - 4;
    };
    storage->close();
    REQUIRE(inspect_wal(*posix_file_system(), directory.path(), visit, reason));
    damage(file, offset);
  }
  /// Checks the prediction, and that the new log has the kept entries and then its own configuration.
  void check_keeps(LogId last, LogId lost) {
    const auto survivor = inspect_survivor(*storage, &reason);
    REQUIRE(survivor);
    CHECK(survivor->last == last);
    CHECK(survivor->loss == LogLoss{lost});
    CHECK_FALSE(survivor->damage.empty());
    storage->close();
    const std::chrono::system_clock::time_point now;
    REQUIRE_FALSE(recover_cluster(*storage, *fresh, {{8}, {999}, "", true, now}, &reason));
    CHECK(fresh->open().value()->last == LogId{next(last.index), {2 + base::kBumpTerms}});
  }

  TemporaryDirectory directory;
  const std::unique_ptr<Storage> storage = wal_storage(directory.path(), {.segment_bytes = 4096});
  const std::unique_ptr<Storage> fresh = memory_storage();
  std::string reason;
};

}  // namespace

TEST_CASE_METHOD(DamagedSurvivor, "a recovery keeps the entries before the first damaged one, if it accepts damage") {
  damage_entry(6);
  CHECK(recover_cluster(*storage, *fresh, {{8}, {999}, ""}) == errc::corrupt_data);
  check_keeps(id(5), id(9));
}

TEST_CASE_METHOD(DamagedSurvivor, "an intact survivor is not called damaged") {
  storage->close();
  CHECK(inspect_survivor(*storage).value().damage.empty());
}

TEST_CASE_METHOD(DamagedSurvivor, "a recovery loses nothing if the snapshot covers the damaged entry") {
  take_snapshot(id(4), std::nullopt);
  damage_entry(4);
  check_keeps(id(9), {});
}

TEST_CASE_METHOD(DamagedSurvivor, "a recovery keeps only the snapshot if the next entry is damaged") {
  take_snapshot(id(4), id(4));
  damage_entry(5);
  check_keeps(id(4), id(9));
}

TEST_CASE_METHOD(DamagedSurvivor, "a recovery needs no snapshot if the log is complete") {
  take_snapshot(id(4), std::nullopt);
  damage("snapshot", 0);
  check_keeps(id(9), {});
}

TEST_CASE_METHOD(DamagedSurvivor, "a recovery refuses a log whose beginning was only in the damaged snapshot") {
  take_snapshot(id(4), id(4));
  damage("snapshot", 0);
  CHECK(inspect_survivor(*storage).value().last == LogId{});
  storage->close();
  CHECK(recover_cluster(*storage, *fresh, {{8}, {999}, "", true}) == errc::corrupt_data);
}

}  // namespace libraft::test
