// The durable storage skips the records before its mark when it is opened lazily.
#include "support/counted_reads.hpp"
#include "support/lazy_storage.hpp"
#include "wal_fixture.hpp"

#include <random>

namespace libraft::test::wal_lazy {
namespace {

using testkit::Do;

struct LazyBench : WalBench {
  explicit LazyBench(std::uint64_t file_bytes = 4096)
      : WalBench({.segment_bytes = file_bytes}), segment_bytes(file_bytes) {
    storage = std::make_unique<LazyStorage>(make());
    open();
  }
  LazyBench(const LazyBench&) = delete;
  LazyBench& operator=(const LazyBench&) = delete;
  ~LazyBench() { storage.reset(); }

  std::unique_ptr<Storage> make() { return wal_storage("data", {.files = &counted, .segment_bytes = segment_bytes}); }
  /// Writes entries of 1000 bytes, `each` at a time.
  void append(std::uint64_t count, std::uint64_t term, std::uint64_t each = 1) {
    for (; count > 0; count -= each) {
      Do command;
      for (std::uint64_t i = 1; i <= each; ++i) {
        command.entry(testkit::sample_entry(model.last().index.value + i, term, std::string(1000, 'e')));
      }
      run(command);
    }
  }
  std::error_code scrub() {
    for (;;) {
      const auto step = storage->scrub(1u << 20);
      if (!step || step->is_complete) return step.error();
    }
  }
  /// Checks that both kinds of start refuse the files with the same sentence.
  void check_refusal() {
    const auto whole = make();
    REQUIRE(whole->open().error() == errc::corrupt_data);
    CHECK(storage->open().error() == errc::corrupt_data);
    CHECK(storage->error_detail() == whole->error_detail());
  }

  const std::uint64_t segment_bytes;
  CountedReads counted{files};
};

}  // namespace

TEST_CASE("a lazy start reads neither the snapshot nor the older segments") {
  constexpr std::uint64_t kSegmentBytes = 512u << 10;
  LazyBench bench(kSegmentBytes);
  bench.append(3000, 1, 100);
  bench.run(Do().snapshot(2000, 1, std::string(1u << 20, 's')));
  bench.append(100, 1, 100);
  GENERATE(true, false) ? bench.crash() : bench.storage->close();
  bench.counted.take();
  const RecoveredState lazy = bench.open();
  CHECK(bench.counted.take() < 5 * kSegmentBytes / 2);  // the last segment is read twice
  CHECK(bench.storage->read({1490}, {1490}, 1).value() == std::vector{bench.model.entries()[1489]});
  CHECK(bench.counted.take() <= 512u << 10);
  CHECK(bench.difference().empty());
  bench.storage->close();
  bench.counted.take();
  CHECK(bench.make()->open().value() == lazy);
  CHECK(bench.counted.take() > 4u << 20);
}

TEST_CASE("a lazy start finds the same log as a whole one after any writes") {
  std::mt19937_64 random(GENERATE(1u, 2u, 3u));
  LazyBench bench(GENERATE(4096u, 256u << 10));
  std::uint64_t term = 1;
  for (int step = 0; step < 60; ++step) {
    const std::uint64_t last = bench.model.last().index.value;
    const std::uint64_t covered = bench.model.snapshot() ? bench.model.snapshot()->meta.last.index.value : 0;
    const std::uint64_t some = covered + 1 + random() % (last - covered + 1);
    const std::uint64_t choice = random() % 8;
    if (choice == 0) {
      bench.run(Do().truncate(some).entries(some, some + 5, ++term));
    } else if (choice == 1 && some <= last) {
      const std::uint64_t of = bench.model.entries()[some - bench.model.start().index.value - 1].id.term.value;
      bench.run(Do().snapshot(some, of, "state").start(some, of));
    } else if (choice < 4) {
      choice == 2 ? bench.crash(random()) : bench.storage->close();
      REQUIRE(bench.difference().empty());
    } else {
      const std::uint64_t each = 1 + random() % (bench.segment_bytes / 4096 + 2);
      bench.append(2 * each, term, each);
    }
  }
  bench.storage = bench.make();
  CHECK(bench.difference().empty());
}

TEST_CASE("a truncation within skipped segments counts at the next lazy start") {
  LazyBench bench(GENERATE(4096u, 64u << 10));
  bench.append(20, 1);
  bench.open();
  // Even the ids are the same, as for a node that leaves a second cluster.
  bench.run(Do().truncate(5).entries(5, 6, 1));
  bench.run(Do().truncate(6).entries(6, 30, 1));
  bench.crash();
  CHECK(bench.difference().empty());
}

TEST_CASE("a read beside a truncation leaves no place of a removed entry") {
  LazyBench bench(1u << 20);
  bench.append(200, 1, 100);
  bench.open();
  bench.files.before_open = [&] { bench.run(Do().truncate(10)); };
  REQUIRE(bench.storage->read({1}, {200}, SIZE_MAX).value().size() == 200);
  bench.append(191, 2, 191);
  const auto read = bench.storage->read({100}, {100}, 1);
  REQUIRE(read);
  CHECK(*read == std::vector{bench.model.entries()[99]});
  CHECK(bench.difference().empty());
}

TEST_CASE("a read and the scrub find the damage that a lazy start has skipped") {
  LazyBench bench;
  bench.append(20, 1);
  bench.storage->close();
  bench.flip(bench.entry_places().at(5));
  CHECK(bench.open().loss == LogLoss{});
  CHECK(bench.storage->read({5}, {5}, 1).error() == errc::corrupt_data);
  CHECK(bench.storage->read({10}, {20}, SIZE_MAX).value().size() == 11);
  CHECK(bench.scrub() == errc::corrupt_data);
  Salvage& salvage = bench.salvage();
  CHECK(salvage.damage().unreadable == std::vector{IndexRange{{5}, {5}}});
  REQUIRE_FALSE(salvage.rebuild(bench.contents(salvage)));
  CHECK(bench.difference().empty());
}

TEST_CASE("the scrub finds the damage of a snapshot that a lazy start has skipped") {
  LazyBench bench;
  bench.append(2, 1);
  bench.run(Do().snapshot(2, 1, "the state"));
  bench.flip("data/snapshot", 0);
  bench.open();
  CHECK(bench.scrub() == errc::corrupt_data);
}

TEST_CASE("a read after a lazy start refuses an intact record that a lost write has left") {
  LazyBench other;
  other.append(3, 1);
  other.append(17, 2);
  LazyBench bench;
  bench.append(3, 1);
  bench.append(17, 3);
  bench.storage->close();
  const RecordPlace place = bench.entry_places().at(5);
  bench.disk.overwrite(place.path, place.offset, other.disk.contents(place.path)->substr(place.offset, place.bytes));
  bench.open();
  CHECK(bench.storage->read({5}, {5}, 1).error() == errc::corrupt_data);
}

TEST_CASE("a lazy start refuses a log without its end or with a wrong file") {
  LazyBench bench;
  bench.append(20, 1);
  bench.storage->close();
  const RecordPlace last = bench.entry_places().at(20);
  SECTION("the last write is zeroed") {
    bench.disk.overwrite(last.path, last.offset, std::string(4096, '\0'));
  }
  SECTION("another log has the same end") {
    LazyBench other;
    other.append(20, 2);
    bench.disk.put(last.path, *other.disk.contents(last.path));
  }
  SECTION("a file is missing") {
    bench.remove(GENERATE_COPY(segment_path(1), segment_path(2), last.path));
  }
  SECTION("a file is short") {
    bench.disk.put(segment_path(2), bench.disk.contents(segment_path(2))->substr(0, 2000));
  }
  SECTION("a file is that of another node") {
    testkit::FaultFileSystem disk;
    const auto other = wal_storage("data", {.files = &disk, .segment_bytes = 4096});
    REQUIRE(other->open());
    REQUIRE_FALSE(other->format({{1}, {}, {9}, {9}}, testkit::sample_configuration()));
    bench.disk.put(segment_path(1), *disk.contents(segment_path(1)));
  }
  bench.check_refusal();
}

TEST_CASE("a lazy start tells a torn write from damage behind the mark") {
  LazyBench bench(64u << 10);
  bench.append(5, 1);
  bench.open();
  bench.append(3, 1);
  bench.crash();
  if (GENERATE(true, false)) {
    bench.flip(bench.entry_places().at(7));
    return bench.check_refusal();
  }
  bench.flip(bench.entry_places().at(8));
  bench.model.apply(Do().truncate(8));
  CHECK(bench.difference({{}, true}).empty());
}

TEST_CASE("a lazy start continues from an old mark, and reads everything without an outline") {
  LazyBench bench;
  bench.append(20, 1);
  bench.storage->close();
  const WalBench::MarkCopies old = bench.marks();
  auto lazy = std::exchange(bench.storage, bench.make());
  bench.open();
  bench.run(Do().truncate(15).entries(15, 18, 2));
  bench.append(10, 2);
  const std::uint64_t start = GENERATE(8u, 26u);
  bench.run(Do().snapshot(start, start < 15 ? 1 : 2, "state").start(start, start < 15 ? 1 : 2));
  bench.append(1, 2);
  bench.storage = std::move(lazy);
  SECTION("a release without marks has written") {
    bench.put_marks(old);
    CHECK(bench.difference().empty());
  }
  SECTION("the last start was not lazy") {
    bench.flip(bench.entry_places().at(27));
    bench.check_refusal();
  }
}

TEST_CASE("the outline takes no room from the mark on a full disk") {
  const auto longest_memo = [](WalBench&& bench) {
    bench.disk.set_full();
    std::size_t bytes = 2500;
    while (!bench.storage->write_memo(std::string(bytes, 'm'))) ++bytes;
    return bytes;
  };
  const std::size_t bytes = longest_memo(WalBench());
  CHECK(bytes > 2500);
  CHECK(longest_memo(LazyBench()) == bytes);
}

}  // namespace libraft::test::wal_lazy
