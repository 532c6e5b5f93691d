// Salvage, rebuild and scrub of the durable storage. wal_random_damage_test.cpp tries many more kinds of damage.
#include "wal_fixture.hpp"

#include <atomic>
#include <thread>

namespace libraft::test {

using Catch::Matchers::Equals;
using Catch::Matchers::StartsWith;
using testkit::Do;

namespace {

using Ranges = std::vector<IndexRange>;

/// Writes the entries 1 to 12 to three segments. The snapshot covers 6, and the log starts after 4.
void write_three_segments(WalBench& wal) {
  wal.run(Do().hard_state(1, NodeId{3}).entries(1, 8, 1));
  wal.run(Do().entry(large_entry(9, 1)));
  wal.run(Do().hard_state(2, NodeId{1}).entry(large_entry(10, 2)));
  wal.run(Do().snapshot(6, 1, std::string(2000, 's')).start(4, 1).entries(11, 12, 2));
}

/// Each entry is a write of its own.
void append_singly(WalBench& wal, std::uint64_t first, std::uint64_t last, std::uint64_t term) {
  for (std::uint64_t index = first; index <= last; ++index)
    wal.run(Do().entry(testkit::sample_entry(index, term, "x")));
}

std::vector<std::string> kept_paths(const WalBench& wal) {
  std::vector<std::string> paths = wal.disk.paths();
  std::erase_if(paths, [](const std::string& path) { return !path.starts_with("data/damaged."); });
  return paths;
}

/// Runs a whole pass in small steps.
std::error_code scrub_all(Storage& storage) {
  for (int step = 0; step < 1000; ++step) {
    const auto scrubbed = storage.scrub(300);
    if (!scrubbed || scrubbed->is_complete) return scrubbed.error();
  }
  return errc::timeout;
}

}  // namespace

TEST_CASE("a salvage reads up to an unreadable entry, and names the damage") {
  WalBench wal;
  write_three_segments(wal);
  wal.storage->close();
  const auto places = wal.entry_places();
  wal.flip(places.at(7));
  CHECK(wal.storage->can_salvage());
  Salvage& salvage = wal.salvage();
  CHECK(salvage.damage().unreadable == Ranges{{{7}, {7}}});
  CHECK(salvage.damage().state.loss == LogLoss{});
  CHECK(salvage.damage().description ==
        segment_path(1) + ": byte " + std::to_string(places.at(7).offset) + ": records are damaged or missing");
  CHECK(salvage.read({5}, {12}, SIZE_MAX).value() == testkit::sample_entries(5, 6, 1));
  CHECK(salvage.read({8}, {12}, SIZE_MAX).value().size() == 5);
  CHECK(salvage.read({7}, {12}, SIZE_MAX).error() == errc::corrupt_data);
  CHECK(salvage.read({4}, {12}, SIZE_MAX).error() == errc::compacted);
  CHECK(salvage.read({8}, {13}, SIZE_MAX).error() == errc::unavailable);
  CHECK(salvage.snapshot().value()->meta() == wal.model.snapshot()->meta);
}

TEST_CASE("damage in bytes that the log no longer needs makes no entry unreadable") {
  WalBench wal;
  write_three_segments(wal);
  wal.storage->close();
  wal.flip(wal.entry_places().at(2));
  wal.flip(segment_path(2), 50);
  CHECK(wal.storage->open().error() == errc::corrupt_data);
  Salvage& salvage = wal.salvage();
  CHECK(salvage.damage().unreadable.empty());
  REQUIRE_FALSE(salvage.rebuild(wal.contents(salvage)));
  CHECK_THAT(wal.difference(), Equals(""));
}

TEST_CASE("behind the mark, only entries of one term prove what a gap contained") {
  WalBench wal({.segment_bytes = 64u << 10});
  wal.run(Do().hard_state(2, NodeId{3}));
  append_singly(wal, 1, 4, 1);
  append_singly(wal, 5, 8, 2);
  wal.crash();
  const auto places = wal.entry_places();
  SECTION("within a term") {
    wal.flip(places.at(2));
    wal.flip(places.at(3));
    const Damage& damage = wal.salvage().damage();
    CHECK(damage.unreadable == Ranges{{{2}, {3}}});
    CHECK(damage.state.term_runs == std::vector<LogId>{{{4}, {1}}, {{8}, {2}}});
    CHECK(damage.state.loss == LogLoss{});
  }
  SECTION("between terms") {
    wal.flip(places.at(5));
    const Damage& damage = wal.salvage().damage();
    CHECK(damage.unreadable.empty());
    CHECK(damage.state.last == LogId{{4}, {1}});
    CHECK(damage.state.loss == LogLoss{{{8}, {2}}, false});
  }
}

TEST_CASE("a superseded record never stands in for a damaged one") {
  WalBench wal;
  append_singly(wal, 1, 3, 1);
  const RecordPlace old = wal.entry_places().at(3);
  // A node that leaves a second cluster even gets the same ids again.
  wal.run(Do().truncate(1).entries(1, 3, GENERATE(1u, 2u)));
  wal.crash();
  const std::uint64_t from = old.offset + old.bytes;
  wal.disk.overwrite(old.path, from, std::string(wal.disk.contents(old.path)->size() - from, '?'));
  CHECK(wal.salvage().damage().unreadable == Ranges{{{1}, {3}}});
}

TEST_CASE("without a mark, a node that may have lost its vote does not vote again in this term") {
  WalBench wal;
  append_singly(wal, 1, 2, 1);
  wal.run(Do().hard_state(2, NodeId{3}));
  append_singly(wal, 3, 4, 2);
  wal.crash();
  for (const std::string& path : kMarkPaths) wal.remove(path);
  wal.flip(segment_path(1), wal.entry_places().at(3).offset - 4096);  // the vote has the page before
  const RecoveredState& state = wal.salvage().damage().state;
  CHECK(state.hard_state == HardState{{2}, state.identity.node});
  CHECK(state.loss == LogLoss{{{4}, {2}}, true});
  wal.flip(segment_path(1), 50);
  CHECK(wal.storage->salvage().error() == errc::corrupt_data);
}

TEST_CASE("without the snapshot and a recent mark, a salvage takes the members from compacted records") {
  WalBench wal({.segment_bytes = 64u << 10});
  wal.run(Do().hard_state(1, NodeId{3}).entries(1, 2, 1));
  const WalBench::MarkCopies older = wal.marks();
  wal.run(Do().configurations(3, 3, 1));
  append_singly(wal, 4, 8, 1);
  wal.run(Do().snapshot(6, 1, "state").start(4, 1));
  wal.crash();
  wal.put_marks(older);
  wal.remove("data/snapshot");
  const RecoveredState& state = wal.salvage().damage().state;
  REQUIRE(state.start == LogId{{4}, {1}});
  REQUIRE(state.configurations.size() == 1);
  CHECK(state.configurations.front().at == LogId{{3}, {1}});
}

TEST_CASE("a log that an older release has cut and continued keeps its records, and reports the loss") {
  WalBench wal;
  append_singly(wal, 1, 2, 1);
  wal.storage->close();
  const testkit::DiskImage shorter = wal.disk.image();
  wal.open();
  REQUIRE_FALSE(testkit::perform(*wal.storage, Do().entries(3, 4, 1)));
  wal.storage->close();
  const WalBench::MarkCopies ahead = wal.marks();
  wal.disk.restore(shorter);
  wal.open();
  wal.run(Do().entry(testkit::sample_entry(3, 1, std::string(1000, 'x'))));
  wal.storage->close();
  wal.put_marks(ahead);
  CHECK(wal.storage->open().error() == errc::corrupt_data);
  const Damage& damage = wal.salvage().damage();
  CHECK(damage.state.last == LogId{{3}, {1}});
  CHECK(damage.state.loss == LogLoss{{{4}, {1}}, false});
}

TEST_CASE("a segment of another node is refused, not salvaged") {
  testkit::FaultFileSystem other;
  const auto storage = wal_storage("data", {.files = &other, .segment_bytes = 4096});
  REQUIRE(storage->open());
  REQUIRE_FALSE(storage->format({{1}, {2}, {3}, {4}}, testkit::sample_configuration()));
  WalBench wal;
  wal.storage->close();
  wal.disk.put(segment_path(GENERATE(1u, 2u)), *other.contents(segment_path(1)));
  CHECK(wal.storage->salvage().error() == errc::identity_mismatch);
}

TEST_CASE("a certain loss is reported until the log has caught up") {
  WalBench wal;
  append_singly(wal, 1, 2, 1);
  Salvage& salvage = wal.salvage();
  Rebuild contents = wal.contents(salvage);
  contents.loss.last = {{4}, {1}};
  const auto error = salvage.rebuild(std::move(contents));
  REQUIRE_FALSE(error);
  for (std::uint64_t index = 3; index <= 4; ++index) {
    CHECK_THAT(wal.difference({{{4}, {1}}, false}), Equals(""));
    append_singly(wal, index, index, 1);
    wal.crash();
  }
  CHECK_THAT(wal.difference(), Equals(""));
}

TEST_CASE("a rebuild refuses contents that are no log, and changes nothing") {
  WalBench wal;
  write_three_segments(wal);
  Salvage& salvage = wal.salvage();
  Rebuild contents = wal.contents(salvage);
  contents.start = GENERATE(LogId{{3}, {1}}, LogId{{7}, {1}});
  const auto error = salvage.rebuild(std::move(contents));
  CHECK(error == errc::invalid_argument);
  CHECK_THAT(wal.difference(), Equals(""));
}

TEST_CASE("what a salvage finds after a killed process survives a power failure") {
  for (std::uint64_t call = 1;; ++call) {
    CAPTURE(call);
    WalBench wal;
    write_three_segments(wal);
    const std::vector<Entry> entries{large_entry(13, 3)};  // it begins a new file
    WriteBatch batch;
    batch.hard_state = HardState{{3}, std::nullopt};
    batch.entries = entries;
    wal.disk.power_off_at(wal.disk.calls() + call);
    if (!wal.storage->write(batch)) break;
    wal.disk.clear_faults();
    wal.storage->close();
    wal.disk.kill();
    const RecoveredState found = wal.salvage().damage().state;
    wal.crash(0);
    const RecoveredState& again = wal.salvage().damage().state;
    CHECK(again.hard_state == found.hard_state);
    CHECK(again.last == found.last);
  }
}

TEST_CASE("a rebuild is atomic at each call that fails or loses the power") {
  // The new snapshot: none, older than the start of the log, the same, and beyond the end of the log.
  const std::uint64_t covered = GENERATE(0u, 2u, 6u, 20u);
  const bool has_intact_snapshot = covered != 0 && GENERATE(true, false);
  WalBench wal;
  write_three_segments(wal);
  REQUIRE_FALSE(wal.storage->write_memo("memo"));
  wal.storage->close();
  wal.flip(wal.entry_places().at(8));
  if (!has_intact_snapshot) wal.flip("data/snapshot", 10);
  const testkit::DiskImage damaged = wal.disk.image();
  wal.model = {};
  wal.model.apply(Do().format());
  if (covered > 0) wal.model.apply(Do().snapshot(covered, 1, "fetched").start(covered, 1));
  wal.model.apply(Do().hard_state(2, NodeId{1}).configurations(covered + 1, covered + 9, 1));
  const LogLoss loss{{{12}, {2}}, true};

  for (std::uint64_t attempt = 0, failures = 1; failures > 0; attempt += 5) {
    failures = 0;
    for (std::uint64_t way = 0; way < 5; ++way) {
      CAPTURE(covered, has_intact_snapshot, attempt, way);
      wal.storage->close();
      wal.disk.restore(damaged);
      Salvage& salvage = wal.salvage();
      Rebuild contents = wal.contents(salvage);
      contents.loss = loss;
      const std::uint64_t call = wal.disk.calls() + 1 + attempt / 5;
      way == 4 ? wal.disk.fail_at(call, errc::no_space) : wal.disk.power_off_at(call);
      const bool is_done = !salvage.rebuild(std::move(contents));
      failures += wal.disk.calls() >= call ? 1u : 0u;
      wal.disk.clear_faults();
      if (way == 3) {  // only the process dies, and the power fails after the next start
        wal.storage->close();
        wal.disk.kill();
        static_cast<void>(wal.storage->open());
      }
      wal.crash(way < 2 ? way : attempt + way);

      Salvage& again = wal.salvage();
      const Damage& damage = again.damage();
      REQUIRE(damage.state.memo == "memo");
      if (damage.state.last == wal.model.last()) {
        REQUIRE(damage.unreadable.empty());
        REQUIRE(damage.state.loss == loss);
      } else {
        REQUIRE_FALSE(is_done);
        REQUIRE(damage.state.last == LogId{{12}, {2}});
        REQUIRE(damage.unreadable == Ranges{{{8}, {8}}});
        if (has_intact_snapshot) REQUIRE(damage.state.snapshot.value().last.index >= LogIndex{6});
      }
      if (!is_done) {
        contents = wal.contents(again);
        contents.loss = loss;
        const auto error = again.rebuild(std::move(contents));
        REQUIRE_FALSE(error);
      }
      REQUIRE_THAT(wal.difference(loss, "memo"), Equals(""));
    }
  }
}

TEST_CASE("a repair keeps the bytes around the damage, and removes the oldest beyond the bound") {
  WalBench wal({.segment_bytes = 4096, .damaged_bytes_max = 1500});
  write_three_segments(wal);
  for (const std::string repair : {"1", "2"}) {
    wal.storage->close();
    const RecordPlace place = wal.entry_places().at(10);
    wal.flip(place.path, place.offset);
    const std::string bytes = *wal.disk.contents(place.path);
    Salvage& salvage = wal.salvage();
    REQUIRE_FALSE(salvage.rebuild(wal.contents(salvage)));
    const std::uint64_t from = place.offset - std::min<std::uint64_t>(place.offset, 750);
    const std::string kept = "data/damaged." + repair + "." + place.path.substr(5) + "." + std::to_string(from);
    CHECK_THAT(wal.difference(), Equals(""));
    REQUIRE(kept_paths(wal) == std::vector{kept});
    CHECK(wal.disk.contents(kept) == bytes.substr(from, 1500));
  }
}

TEST_CASE("a scrub finds damage in each segment and in the snapshot") {
  const std::string path = GENERATE(segment_path(1), segment_path(2), segment_path(3), std::string("data/snapshot"));
  WalBench wal;
  write_three_segments(wal);
  REQUIRE_FALSE(scrub_all(*wal.storage));
  SECTION("a flipped bit") {
    wal.flip(path, 1000);
  }
  SECTION("a flipped bit at the end") {
    std::uint64_t end = wal.disk.contents(path)->size();
    for (const auto& [index, entry] : wal.entry_places()) {
      if (entry.path == path) end = ((entry.offset + entry.bytes) / 4096 + 1) * 4096;  // of its padding
    }
    wal.flip(path, end - 1);
  }
  SECTION("a cut file") {
    REQUIRE_FALSE(wal.disk.open(path, OpenMode::write).value()->truncate(1000));
  }
  SECTION("a deleted file") {
    wal.remove(path);
  }
  SECTION("a bad sector") {
    wal.files.offsets[path] = 512;
  }
  CHECK(scrub_all(*wal.storage) == errc::corrupt_data);
  CHECK_THAT(wal.storage->error_detail(), StartsWith(path + ": "));
  Salvage& salvage = wal.salvage();
  REQUIRE_FALSE(salvage.rebuild(wal.contents(salvage)));
  CHECK_THAT(wal.difference(), Equals(""));
  CHECK_FALSE(scrub_all(*wal.storage));
}

TEST_CASE("a read reports a deleted or unreadable segment as damage") {
  WalBench wal;
  write_three_segments(wal);
  wal.remove(segment_path(1));
  wal.files.offsets[segment_path(2)] = 512;
  CHECK(wal.storage->read({5}, {5}, 1).error() == errc::corrupt_data);
  CHECK(wal.storage->read({9}, {9}, 1).error() == errc::corrupt_data);
}

TEST_CASE("tend() restores a mark that the scrub has found damaged") {
  WalBench wal;
  const WalBench::MarkCopies intact = wal.marks();
  wal.flip(kMarkPaths[0], 100);
  if (GENERATE(true, false)) wal.remove(kMarkPaths[1]);
  CHECK_FALSE(scrub_all(*wal.storage));
  CHECK_FALSE(wal.storage->tend());
  CHECK(wal.marks() == intact);
}

TEST_CASE("a compaction in any step of a scrub raises no alarm") {
  for (int steps = 0; steps < 16; ++steps) {
    CAPTURE(steps);
    WalBench wal;
    write_three_segments(wal);
    for (int i = 0; i < steps; ++i) REQUIRE(wal.storage->scrub(500));
    wal.files.before_open = [&] {
      wal.run(Do().snapshot(12, 2, "newer").start(12, 2));
      for (std::uint64_t index = 13; index < 16; ++index) wal.run(Do().entry(large_entry(index, 2)));
    };
    for (int pass = 0; pass < 2; ++pass) CHECK_FALSE(scrub_all(*wal.storage));
  }
}

TEST_CASE("a scrub runs beside writes, snapshots and tend()") {
  WalBench wal;
  std::atomic<bool> is_over = false;
  std::error_code alarm;
  std::thread scrubber([&] {
    while (!is_over && !alarm) alarm = wal.storage->scrub(2000).error();
  });
  std::error_code error;
  for (std::uint64_t index = 1; index < 300 && !error; ++index) {
    Do command;
    if (index % 5 == 0) command.snapshot(index - 1, index - 1, std::string(3000, 's')).start(index - 1, index - 1);
    error = testkit::perform(*wal.storage, command.hard_state(index, std::nullopt).entry(large_entry(index, index)));
    if (!error) error = wal.storage->tend();
  }
  is_over = true;
  scrubber.join();
  CHECK_FALSE(error);
  CHECK_FALSE(alarm);
}

}  // namespace libraft::test
