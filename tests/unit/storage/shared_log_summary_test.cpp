// A shared log with lazily opened groups reads the summaries of its full segments instead of their records.
#include "shared_log_fixture.hpp"
#include "support/counted_reads.hpp"

#include <libraft/salvage.hpp>

#include <random>

namespace libraft::test::shared_logs {
namespace {

struct LazyGroups : Groups {
  explicit LazyGroups(std::uint64_t segment_bytes = 4096) : Groups(segment_bytes) {
    options.files = &counted;
    are_lazy = true;
    open();
    for (const std::uint64_t group : {1u, 2u}) run(group, Do().format());
  }
  LazyGroups(const LazyGroups&) = delete;
  LazyGroups& operator=(const LazyGroups&) = delete;
  ~LazyGroups() { close(); }

  /// Lets both groups write commands such as "<2:17>...". By default, each fills a page, and leaves no garbage.
  void append(int count, std::uint64_t term = 1, std::size_t bytes = 3900) {
    for (int i = 0; i < 2 * count; ++i) {
      const std::uint64_t group = i % 2 == 0 ? 1 : 2;
      const std::uint64_t index = models[group].last().index.value + 1;
      const std::string name = "<" + std::to_string(group) + ":" + std::to_string(index) + ">";
      run(group, Do().entry(testkit::sample_entry(index, term, name + std::string(bytes, 'e'))));
    }
  }
  [[nodiscard]] std::vector<std::string> summaries() const { return paths_with(".summary"); }
  [[nodiscard]] bool opens_salvaged() {
    REQUIRE_FALSE(try_open());
    return mentions(log->error_detail(), "The log keeps what is intact");
  }
  /// Returns the first error of a whole pass.
  std::error_code scrub() {
    for (;;) {
      const auto step = (*this)[1].scrub(1u << 20);
      if (!step || step->is_complete) return step.error();
    }
  }

  CountedReads counted{disk};
};

}  // namespace

TEST_CASE("a start of a shared log reads neither the snapshots nor the full segments of lazily opened groups") {
  constexpr std::uint64_t kSegmentBytes = 256u << 10;
  LazyGroups groups(kSegmentBytes);
  groups.append(150, 1, 10'000);
  groups.run(1, Do().snapshot(100, 1, std::string(1u << 20, 's')));
  groups.crash(1);
  groups.settings.may_open_lazily = GENERATE(true, false);
  groups.counted.take();
  groups.open();
  REQUIRE(groups[1].read({150}, {150}, 1));
  if (groups.settings.may_open_lazily) {
    CHECK(groups.counted.take() < 4 * kSegmentBytes);  // the last file is read several times
  } else {
    CHECK(groups.counted.take() > 4'000'000);
    CHECK(groups.summaries().empty());
  }
  groups.verify();
}

TEST_CASE("a shared log has summaries only for lazily opened groups, and they cost no sync") {
  const auto syncs_of = [](bool are_lazy) {
    Groups groups;
    groups.are_lazy = are_lazy;
    groups.open();
    groups.run(1, Do().format());
    groups.run(2, Do().format());
    groups.run(1, Do().entries(1, 9, 1));
    groups.outlive_files(2);
    groups.outlive_files(2);
    CHECK(groups.paths_with(".summary").size() == (are_lazy ? groups.segments().size() - 1 : 0));
    return groups.disk.calls(testkit::FileCall::sync) + groups.disk.calls(testkit::FileCall::sync_directory);
  };
  CHECK(syncs_of(true) == syncs_of(false));
}

TEST_CASE("summaries give the same groups as the records after any writes") {
  std::mt19937_64 random(GENERATE(1u, 2u, 3u));
  LazyGroups groups;
  std::uint64_t term = 1;
  for (int step = 0; step < 80; ++step) {
    const std::uint64_t group = 1 + random() % 2;
    const testkit::StorageModel& model = groups.models[group];
    const std::uint64_t last = model.last().index.value;
    const std::uint64_t covered = model.snapshot() ? model.snapshot()->meta.last.index.value : 0;
    const std::uint64_t some = covered + 1 + random() % (last - covered + 1);
    const std::uint64_t choice = random() % 10;
    if (choice < 2) {
      term += 2;
      groups.run(group, Do().hard_state(term, NodeId{1})
                            .truncate(some)
                            .entries(some, some + 5, term - 1)
                            .entries(some + 6, some + 9, term));
    } else if (choice == 2 && some <= last) {
      const std::uint64_t of = model.entries()[some - model.start().index.value - 1].id.term.value;
      groups.run(group, Do().snapshot(some, of, "state").start(some, of));
    } else if (choice == 3) {
      groups.run(group, Do().memo("memo " + std::to_string(step)));
    } else if (choice == 4 && step % 4 == 0) {
      REQUIRE_FALSE(groups.remove(group));
      groups.run(group, Do().format());
    } else if (choice < 7) {
      groups.verify_after_crash(random() % 3);
    } else {
      groups.append(4, term);
    }
  }
  groups.settings.may_open_lazily = false;
  groups.verify_after_crash();
}

TEST_CASE("a summary keeps the state and the suspicion of each group") {
  LazyGroups groups(32u << 10);
  groups.run(1, Do().entries(1, 9, 1).configurations(10, 11, 1).entries(12, 14, 2).entries(15, 17, 3));
  groups.close();
  const std::string first = groups.segments().front();
  groups.disk.overwrite(first, (16u << 10) + 24, "torn");  // behind the fourth write
  groups.open();
  groups.run(2, Do().entry(testkit::sample_entry(1, 1, "<2:1>")));
  groups.run(3, Do().format());
  for (std::uint64_t index = 1; index < 12; ++index) {
    groups.run(3, Do().entry(testkit::sample_entry(index, 1, std::string(3900, 'e'))));
  }
  groups.open();
  const RecoveredState read = *groups[1].open().value();
  CHECK(read.loss.is_suspected);
  groups.damage("<2:1>");
  CHECK_FALSE(groups.opens_salvaged());
  CHECK(groups[1].open().value() == read);
  CHECK(groups[2].open().value()->loss == LogLoss{});
}

TEST_CASE("a read and the scrub find the damage that a summary has hidden") {
  LazyGroups groups;
  groups.append(20);
  groups.close();
  groups.damage("<2:5>");
  CHECK_FALSE(groups.opens_salvaged());
  CHECK(groups[2].read({5}, {5}, 1).error() == errc::corrupt_data);
  CHECK(groups.scrub() == std::errc::bad_message);
  for (int turn = 0; turn < 4; ++turn) CHECK_FALSE(groups[1].tend());  // the log empties one file in each turn
  CHECK(groups[2].tend() == errc::corrupt_data);
  CHECK(groups[2].salvage().value()->damage().unreadable == std::vector{IndexRange{{5}, {5}}});
}

TEST_CASE("a read and the scrub of a shared log refuse an intact record that a lost write has left") {
  LazyGroups other;
  other.append(20, 1);
  LazyGroups groups;
  groups.append(20, 2);
  groups.close();
  const std::string path = groups.segments().front();
  const std::string bytes = *other.disk.contents(path);
  const std::size_t from = (bytes.find("<1:2>") - 40) / 8 * 8;
  groups.disk.overwrite(path, from, bytes.substr(from, bytes.find("<2:2>") - bytes.find("<1:2>")));
  CHECK_FALSE(groups.opens_salvaged());
  CHECK(groups[1].read({2}, {2}, 1).error() == errc::corrupt_data);
  CHECK(groups.scrub() == std::errc::bad_message);
}

TEST_CASE("a start reads a segment with a bad summary and writes a new one") {
  LazyGroups groups;
  groups.append(20);
  groups.close();
  const std::string path = groups.summaries()[1];
  const std::string intact = *groups.disk.contents(path);
  SECTION("missing") {
    groups.disk.erase(path);
  }
  SECTION("cut") {
    groups.disk.put(path, intact.substr(0, GENERATE_COPY(std::size_t{0}, intact.size() - 1)));
  }
  SECTION("with another term") {
    groups.disk.overwrite(path, intact.size() - 42, "\x05");
  }
  SECTION("of another log") {
    LazyGroups other;
    other.append(20, 2);
    groups.disk.put(path, *other.disk.contents(path));
  }
  groups.disk.put("data/0000000000000099.summary", intact);
  groups.open();
  groups.verify();
  CHECK(groups.disk.contents(path) == intact);
  CHECK(groups.summaries().size() == groups.segments().size() - 1);
}

TEST_CASE("summaries hide neither a wrong file nor a log without its end") {
  LazyGroups groups;
  groups.append(20);
  groups.close();
  const std::string path = groups.segments()[1];
  SECTION("missing") {
    groups.disk.erase(path);
  }
  SECTION("short") {
    groups.disk.put(path, groups.disk.contents(path)->substr(0, 2000));
  }
  SECTION("foreign") {
    LazyGroups other;
    other.append(20, 2);
    groups.disk.put(groups.segments()[0], *other.disk.contents(groups.segments()[0]));
  }
  SECTION("without its last file") {
    groups.disk.erase(groups.segments().back());
  }
  SECTION("without its last write") {
    groups.damage("<2:20>");
  }
  CHECK(groups.opens_salvaged());
}

}  // namespace libraft::test::shared_logs
