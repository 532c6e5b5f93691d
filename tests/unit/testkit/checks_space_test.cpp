#include "checks/space_check.hpp"
#include "support/catch.hpp"
#include "unit/testkit/checks_stage.hpp"

#include <libraft/error.hpp>

#include <chrono>
#include <cstdint>
#include <string>

namespace libraft::test::checks_space {
namespace {

/// Node 1 has ten entries, and a snapshot of them all.
struct FullDisk {
  FullDisk() {
    stage.set_term(kOne, 1, 1);
    for (std::uint64_t index = 1; index <= 10; ++index) stage.append(kOne, {Stage::entry(index, 1, "command")});
    core::State& state = stage.memory(kOne);
    SnapshotMeta snapshot;
    snapshot.last = state.log.last();
    state.snapshots.newest = snapshot;
    state.applying.applied = snapshot.last.index;
    check.on_measured(kOne);
  }

  /// Tells only the storage, as a compaction does that overtakes other writes.
  void compact_to(std::uint64_t index) {
    WriteBatch batch;
    batch.new_start = LogId{{index}, {1}};
    check.on_written(kOne, batch, {});
  }
  std::string verdict_after_a_minute_without_space() {
    for (int second = 0; second < 60; ++second) {
      stage.ledger.verdicts.set_time(TimePoint(std::chrono::seconds(second)));
      check.on_written(kOne, {}, errc::no_space);
      check.on_stepped(kOne, stage.cores.at(kOne));
    }
    return stage.verdict();
  }

  Stage stage;
  testkit::SpaceCheck check{stage.ledger};
};

}  // namespace

TEST_CASE_METHOD(FullDisk, "iL15: a node that waits for space must not keep covered entries in its storage") {
  SECTION("it keeps all") {
    CHECK(verdict_after_a_minute_without_space() == "iL15");
  }
  SECTION("it keeps half") {
    compact_to(5);
    CHECK(verdict_after_a_minute_without_space() == "iL15");
  }
  SECTION("it keeps none, although its core does not know that yet") {
    compact_to(10);
    CHECK(verdict_after_a_minute_without_space().empty());
  }
  SECTION("it starts again with the entries") {
    compact_to(10);
    check.on_core_started(kOne, {}, {}, {});
    CHECK(verdict_after_a_minute_without_space() == "iL15");
  }
}

}  // namespace libraft::test::checks_space
