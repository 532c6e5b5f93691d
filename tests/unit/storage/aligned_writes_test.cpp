// No write of either log touches a page of an earlier one, also if an older release has packed the log.
#include "packed_log.hpp"
#include "shared_log_fixture.hpp"
#include "wal_fixture.hpp"

namespace libraft::test::aligned_writes {
namespace {

using testkit::Do;

constexpr std::uint64_t kPage = 4096;

Entry command(std::uint64_t index, std::size_t bytes = 20) {
  return testkit::sample_entry(index, 1, "command " + std::to_string(index) + std::string(bytes, 'c'));
}

/// One of the two storages. Its only segment has the entries 1 to 4, each in a page of its own.
struct Log {
  explicit Log(bool shared, std::uint64_t block_bytes = kPage, std::uint64_t file_bytes = 16 * kPage)
      : is_shared(shared), segment_bytes(file_bytes) {
    disk.set_block_bytes(block_bytes);
    reopen();
    run(Do().format());
    run(Do().hard_state(1, std::nullopt).entry(command(1)));
    run(Do().entry(command(2)));
    run(Do().entry(command(3)));
    run(Do().entry(command(4)));
  }

  void run(const testkit::StorageCommand& step) const { REQUIRE_FALSE(testkit::perform(*storage, step)); }
  Result<std::optional<RecoveredState>> try_open() {
    storage.reset();
    log.reset();
    if (!is_shared) {
      storage = wal_storage("data", {.files = &disk, .segment_bytes = segment_bytes});
      return storage->open();
    }
    log = storage::shared::hosted_log("data", {.files = &disk, .segment_bytes = segment_bytes}, {.has_thread = false});
    if (const auto error = log->open()) return error;
    storage = log->storage(GroupId{1});
    return storage->open();
  }
  RecoveredState reopen() { return try_open().value().value_or(RecoveredState{}); }
  /// Ends the process without the mark of a clean stop.
  void stop() {
    disk.power_off();
    storage.reset();
    log.reset();
  }
  /// Leaves the files as a crash of an older release does. The marks end before entry 2.
  void pack() {
    stop();
    disk.crash(0);
    pack_log(disk);
  }
  /// Requires these entries after a power failure, and no suspicion.
  void require_entries_up_to(std::uint64_t last) {
    stop();
    disk.crash(0);
    const RecoveredState found = reopen();
    REQUIRE(found.loss == LogLoss{});
    std::vector<Entry> expected;
    for (std::uint64_t index = 1; index <= last; ++index) expected.push_back(command(index));
    REQUIRE(storage->read({1}, found.last.index, SIZE_MAX).value() == expected);
  }
  /// The format comes first. In a shared log, it follows a write with the first record alone.
  [[nodiscard]] std::uint64_t page_of(std::uint64_t index) const { return (index + (is_shared ? 1 : 0)) * kPage; }

  /// Cuts the power at the sync of a write, and returns the disk with its pending sectors.
  testkit::DiskImage interrupt(const testkit::StorageCommand& step) {
    disk.power_off_after(testkit::FileCall::write_at, 1);
    REQUIRE(testkit::perform(*storage, step));
    stop();
    return disk.image();
  }

  /// Cuts the power at the sync of a write, and garbles the beginning of each block that the write has touched.
  void garble_blocks_of(const testkit::StorageCommand& step) {
    interrupt(step);
    const std::vector<testkit::PendingChange> pending = disk.pending();
    disk.crash(1);
    const std::uint64_t block = disk.block_bytes("data");
    for (const testkit::PendingChange& change : pending) {
      if (change.kind != testkit::PendingChange::Kind::sector) continue;
      disk.overwrite(change.path, change.offset - change.offset % block, "garbled");
    }
  }

  const bool is_shared;
  const std::uint64_t segment_bytes;
  const std::string path = segment_path(1);
  testkit::FaultFileSystem disk;
  std::unique_ptr<SharedLog> log;
  std::unique_ptr<Storage> storage;
};

}  // namespace

TEST_CASE(
    "after many small writes, tend prepares the space of the next ones, and a power failure in it loses nothing") {
  Log bench(GENERATE(false, true), kPage, 1u << 20);
  std::uint64_t last = 4;
  while (last < 40) bench.run(Do().entry(command(++last)));
  SECTION("a later write touches only its own page") {
    REQUIRE_FALSE(bench.storage->tend());
    const std::uint64_t end = last + GENERATE(range(20u, 40u));
    while (last < end) bench.run(Do().entry(command(++last)));
    bench.interrupt(Do().entry(command(last + 1)));
    CHECK(bench.disk.pending().size() <= kPage / 512);
  }
  SECTION("the prepared pages are garbled") {
    bench.disk.power_off_after(testkit::FileCall::write_at, 1);
    REQUIRE(bench.storage->tend());
    bench.stop();
    const std::vector<testkit::PendingChange> pending = bench.disk.pending();
    REQUIRE(pending.size() > kPage / 512);
    bench.disk.crash(1);
    for (const testkit::PendingChange& change : pending) bench.disk.overwrite(change.path, change.offset, "garbled");
    const RecoveredState state = bench.reopen();
    CHECK(state.last.index == LogIndex{last});
    CHECK_FALSE(state.loss.is_suspected);
  }
}

TEST_CASE("a new log is aligned from its first write on, whatever its cluster version is") {
  Log log(GENERATE(false, true));
  for (std::uint64_t index = 1; index <= 4; ++index) {
    CHECK(log.disk.contents(log.path)->find(command(index).data.view()) / kPage == log.page_of(index) / kPage);
  }
  CHECK(log.disk.contents(segment_path(2)) == std::nullopt);
}

TEST_CASE("the durable storage reports the padding of its last write") {
  WalBench bench;
  bench.run(Do().entry(command(1)));
  const RecordPlace last = bench.entry_places().at(1);
  CHECK(last.offset == kPage);
  CHECK(bench.storage->last_padding_bytes() == kPage - last.bytes);
}

TEST_CASE("the first write to a packed log begins an aligned segment, and never changes the packed one") {
  Log log(GENERATE(false, true));
  log.pack();
  const std::string packed = log.disk.contents(log.path).value();
  REQUIRE(packed.find("command 4") < kPage);
  REQUIRE(log.reopen().last.index == LogIndex{4});
  for (int i = 0; i < 2; ++i) REQUIRE_FALSE(log.storage->tend());
  CHECK(log.disk.contents(segment_path(2)) == std::nullopt);
  for (const std::uint64_t index : {5u, 6u}) log.run(Do().entry(command(index)));
  CHECK(log.disk.contents(log.path) == packed);
  CHECK(log.disk.contents(segment_path(2)).value().find("command 6") / kPage == 1);
  log.require_entries_up_to(6);
}

TEST_CASE("a power failure at any call of the first write to a packed log loses nothing, and raises no suspicion") {
  Log log(GENERATE(false, true));
  log.pack();
  const testkit::DiskImage packed = log.disk.image();
  const testkit::StorageCommand first =
      GENERATE(true, false) ? Do().hard_state(2, NodeId{3}).entry(command(5)) : Do().entry(command(5));
  for (std::uint64_t attempt = 0;; ++attempt) {
    constexpr std::uint64_t kSeeds = 12;
    CAPTURE(log.is_shared, attempt);
    log.stop();
    log.disk.restore(packed);
    log.reopen();
    log.disk.power_off_at(log.disk.calls() + 1 + attempt / kSeeds);
    const bool is_acknowledged = !testkit::perform(*log.storage, first);
    const bool has_lost_power = log.disk.power_is_off();
    log.stop();
    const std::vector<testkit::PendingChange> pending = log.disk.pending();
    log.disk.clear_faults();
    log.disk.crash(attempt % kSeeds);
    for (const testkit::PendingChange& change : pending) {
      const bool is_garbled = attempt % 2 == 1 && change.kind == testkit::PendingChange::Kind::sector;
      if (is_garbled) log.disk.overwrite(change.path, change.offset, "garbled");
    }
    const RecoveredState found = log.reopen();
    REQUIRE(found.loss == LogLoss{});
    if (found.last.index == LogIndex{4}) {
      REQUIRE_FALSE(is_acknowledged);
      log.run(first);
    } else {
      REQUIRE(found.hard_state == first.batch().hard_state.value_or(HardState{{1}, {}}));
    }
    log.require_entries_up_to(5);
    if (!has_lost_power) break;
  }
}

TEST_CASE("the first write to a packed log waits for the space of a new segment") {
  Log log(GENERATE(false, true));
  log.pack();
  log.reopen();
  log.disk.set_full();
  CHECK(testkit::perform(*log.storage, Do().hard_state(2, NodeId{3}).entry(command(5))) == errc::no_space);
  CHECK(log.reopen().hard_state == HardState{{1}, {}});
  log.disk.set_bytes_max(testkit::FaultFileSystem::kUnlimited);
  log.run(Do().entry(command(5)));
  log.require_entries_up_to(5);
}

TEST_CASE("a torn write at the end of a packed log is cut off, also if the power fails during that start") {
  Log log(GENERATE(false, true));
  log.pack();
  log.disk.overwrite(log.path, log.disk.contents(log.path)->find("command 4"), "#");
  const testkit::DiskImage torn = log.disk.image();
  for (std::uint64_t call = 1;; ++call) {
    CAPTURE(log.is_shared, call);
    log.stop();
    log.disk.restore(torn);
    log.disk.power_off_at(log.disk.calls() + call);
    const bool has_opened = log.try_open() && !log.disk.power_is_off();
    log.stop();
    log.disk.clear_faults();
    log.disk.crash(call);
    const RecoveredState found = log.reopen();
    REQUIRE(found.last.index == LogIndex{3});
    REQUIRE(found.loss.is_suspected);
    REQUIRE_FALSE(log.disk.contents(log.path)->contains("#ommand"));
    log.run(Do().entry(command(4)));
    log.require_entries_up_to(4);
    if (has_opened) break;
  }
}

TEST_CASE("a start makes the last write of a packed log durable, although its sync has failed") {
  Log log(GENERATE(false, true));
  log.pack();
  const std::string packed = log.disk.contents(log.path).value();
  const std::size_t at = packed.find("command 4");
  log.disk.overwrite(log.path, at, "#");
  const auto file = log.disk.open(log.path, OpenMode::write).value();
  REQUIRE_FALSE(file->write_at(at, "c"));
  log.disk.fail_next(testkit::FileCall::sync, errc::io_error);
  REQUIRE(file->sync());
  REQUIRE(log.reopen().last.index == LogIndex{4});
  log.require_entries_up_to(4);
}

TEST_CASE("a power failure that only loses sectors of an aligned write raises no suspicion") {
  Log log(GENERATE(false, true));
  const testkit::DiskImage image = log.interrupt(Do().entry(command(5, 900)).entry(command(6, 5000)));
  const std::size_t count = log.disk.pending().size();
  REQUIRE(count == 16);
  for (std::size_t lost = 0; lost < 2 * count; ++lost) {
    std::vector<bool> kept(count, lost < count);
    kept[lost % count] = lost >= count;
    log.disk.restore(image);
    log.disk.crash_keeping(kept);
    const RecoveredState found = log.reopen();
    CHECK(found.last.index == LogIndex{4});
    CHECK(found.loss == LogLoss{});
    log.run(Do().entry(command(5)));
    CHECK(log.reopen().last.index == LogIndex{5});
    log.stop();
  }
}

TEST_CASE("no write touches a block of an earlier one, also after a move to a volume with other blocks") {
  const std::uint64_t before = kPage * GENERATE(1u, 4u);
  const std::uint64_t after = kPage * GENERATE(1u, 4u, 16u);
  Log log(GENERATE(false, true), before);
  log.disk.set_block_bytes(after);
  REQUIRE(log.reopen().last.index == LogIndex{4});
  for (std::uint64_t index = 5; index <= 7; ++index) {
    CAPTURE(before, after, log.is_shared, index);
    log.garble_blocks_of(Do().entry(command(index)));
    REQUIRE(log.reopen().last.index == LogIndex{index - 1});
    log.run(Do().entry(command(index)));
  }
  CHECK(log.reopen().last.index == LogIndex{7});
}

TEST_CASE("the padding is a power of two from 4 KiB to 64 KiB, also in a rebuilt log") {
  const auto [reported, page] = GENERATE(std::pair<std::uint64_t, std::uint64_t>{0, kPage},
                                         std::pair<std::uint64_t, std::uint64_t>{3 * kPage, 4 * kPage},
                                         std::pair<std::uint64_t, std::uint64_t>{1u << 30, 16 * kPage});
  WalBench bench;
  bench.disk.set_block_bytes(reported);
  bench.open();
  bench.run(Do().entry(command(1)));
  for (std::uint64_t index = 2; index <= 6; ++index) bench.run(Do().entry(command(index)));
  CHECK(bench.entry_places().at(3).offset - bench.entry_places().at(2).offset == page);
  Salvage& salvage = bench.salvage();
  REQUIRE_FALSE(salvage.rebuild(bench.contents(salvage)));
  CHECK(bench.difference().empty());
  CHECK(bench.entry_places().at(6).offset == page);
}

TEST_CASE("an aligned log suspects a loss if its newest write is damaged after a crash") {
  Log log(GENERATE(false, true));
  log.stop();
  log.disk.crash(0);
  SECTION("a changed byte") {
    log.disk.overwrite(log.path, log.page_of(4) + 50, "#");
  }
  SECTION("a changed byte of its padding") {
    log.disk.overwrite(log.path, log.page_of(5) - 1, "#");
  }
  SECTION("a zeroed page") {
    log.disk.overwrite(log.path, log.page_of(4), std::string(kPage, '\0'));
  }
  SECTION("a file that ends before it") {
    log.disk.shorten(log.path, log.page_of(4));
  }
  const RecoveredState found = log.reopen();
  CHECK(found.last.index == LogIndex{3});
  CHECK(found.loss.is_suspected);
  CHECK(log.reopen().loss.is_suspected);
}

TEST_CASE("a power failure during the start of an aligned log keeps its last write and a mark") {
  Log log(GENERATE(false, true));
  log.stop();
  log.disk.crash(0);
  if (GENERATE(false, true)) log.disk.overwrite("data/mark.2", 0, "garbled by the first power failure");
  const testkit::DiskImage image = log.disk.image();
  for (std::uint64_t call = 1;; ++call) {
    log.disk.restore(image);
    log.disk.power_off_at(log.disk.calls() + call);
    if (log.try_open() && !log.disk.power_is_off()) break;
    log.stop();
    for (const testkit::PendingChange& change : log.disk.pending()) {
      if (change.kind == testkit::PendingChange::Kind::sector)
        log.disk.overwrite(change.path, change.offset, "garbled");
    }
    log.disk.crash(0);
    const RecoveredState found = log.reopen();
    CHECK(found.last.index == LogIndex{4});
    CHECK(found.loss == LogLoss{});
    log.stop();
  }
}

TEST_CASE("an aligned write whose sync has failed is durable once a start reports it") {
  Log log(GENERATE(false, true));
  log.disk.fail_next(testkit::FileCall::sync, errc::io_error);
  REQUIRE(testkit::perform(*log.storage, Do().entry(command(5))));
  if (GENERATE(false, true)) {
    log.disk.fail_next(testkit::FileCall::sync, errc::io_error);
    REQUIRE_FALSE(log.try_open());
  }
  REQUIRE(log.reopen().last.index == LogIndex{5});
  log.stop();
  log.disk.crash(0);
  CHECK(log.reopen().last.index == LogIndex{5});
}

TEST_CASE("a rebuilt log is aligned, also if the damaged one was packed") {
  WalBench bench;
  bench.run(Do().entry(command(1)));
  for (std::uint64_t index = 2; index <= 12; ++index) bench.run(Do().entry(command(index)));
  bench.storage->close();
  if (GENERATE(false, true)) pack_log(bench.disk);
  bench.flip(bench.entry_places().at(3));
  Salvage& salvage = bench.salvage();
  CHECK(salvage.damage().unreadable == std::vector<IndexRange>{{LogIndex{3}, LogIndex{3}}});
  CHECK(salvage.damage().state.loss == LogLoss{});
  REQUIRE_FALSE(salvage.rebuild(bench.contents(salvage)));
  CHECK(bench.difference().empty());
  CHECK(bench.entry_places().at(6).offset == kPage);
}

TEST_CASE("the padding of small writes does not make the shared log grow") {
  const std::uint64_t block = kPage * GENERATE(1u, 16u);
  shared_logs::Groups groups(16 * block);
  groups.disk.set_block_bytes(block);
  groups.open();
  groups.run(1, Do().format());
  groups.run(1, Do().entry(command(1)));
  std::size_t files = 0;
  for (std::uint64_t index = 2; index <= 300; ++index) {
    groups.run(1, Do().entry(command(index)));
    files = std::max(files, groups.segments().size());
  }
  CHECK(files <= 4);
  groups.verify_after_crash();
}

TEST_CASE("a power failure does not bring back a compacted segment, whose damage no scrub would find") {
  WalBench bench;
  for (std::uint64_t index = 1; index <= 10; ++index) bench.run(Do().entry(large_entry(index, 1)));
  bench.flip(bench.entry_places().at(1));
  bench.run(Do().snapshot(9, 1, "state").start(9, 1));
  bench.crash();
  CHECK(bench.difference().empty());
}

}  // namespace libraft::test::aligned_writes
