// Damages the files of the durable storage. The node must repair them, and no data may be lost.
#include "simulation_fixture.hpp"
#include "support/catch.hpp"

namespace libraft::test {
namespace {

SimulationOptions with_snapshots(std::uint64_t seed) {
  SimulationOptions options;
  options.seed = seed;
  options.core.snapshot_after_entries = 8;
  options.core.trailing_entries = 3;
  return options;
}

struct DurableCluster : Cluster {
  explicit DurableCluster(std::uint64_t seed) : Cluster(with_snapshots(seed), testkit::wal_storages()) {
    simulation.start_all();
  }

  void append(std::uint64_t number) {
    for (int attempt = 0; attempt < 20; ++attempt) {
      std::optional<std::error_code> ended;
      simulation.propose(elect(), Bytes("command " + std::to_string(number)), {},
                         [&](std::error_code error, const Applied&) { ended = error; });
      simulation.run_until([&] { return ended.has_value(); }, 10s);
      if (ended && !*ended) return;
    }
    FAIL("no node accepts a write");
  }
};

void require_repaired(DiskPart part) {
  int damaged = 0;
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    CAPTURE(seed);
    DurableCluster cluster(seed);
    for (std::uint64_t i = 0; i < 6 + seed % 13; ++i) cluster.append(i);
    cluster.simulation.run_for(1s);
    cluster.simulation.crash({2});
    if (!cluster.simulation.damage({2}, part)) continue;
    ++damaged;
    cluster.append(99);
    cluster.simulation.start({2});
    cluster.simulation.run_for(10s);
    CHECK(cluster.simulation.status({2}).state == NodeState::running);
    CHECK(cluster.simulation.metrics({2}).repairs == 1);
    CHECK_FALSE(cluster.simulation.is_damaged({2}));
    CHECK(cluster.simulation.status({2}).applied == cluster.simulation.status({1}).applied);
  }
  CHECK(damaged > 20);
}

}  // namespace

TEST_CASE("a flipped bit in term or vote is repaired") {
  require_repaired(DiskPart::hard_state);
}

TEST_CASE("a flipped bit in the middle of the log is repaired") {
  require_repaired(DiskPart::log_middle);
}

TEST_CASE("a flipped bit before the last batch of the log is repaired") {
  require_repaired(DiskPart::log_tail);
}

TEST_CASE("a flipped bit in the snapshot is repaired") {
  require_repaired(DiskPart::snapshot);
}

TEST_CASE("a bit that flips while the node runs is repaired or overwritten") {
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    CAPTURE(seed);
    DurableCluster cluster(seed);
    for (std::uint64_t i = 0; i < 12; ++i) cluster.append(i);
    const auto part = static_cast<DiskPart>(seed % 4);
    if (!cluster.simulation.damage({2}, part)) continue;
    const auto file = cluster.simulation.disk({2})->watched_path();
    for (std::uint64_t i = 0; i < seed % 20; ++i) cluster.append(i);
    cluster.simulation.crash({2});
    cluster.simulation.start({2});
    cluster.simulation.run_for(5s);
    CHECK(cluster.simulation.status({2}).state == NodeState::running);
    // If the file has become a new segment, the bit can remain behind the end of the log.
    const auto now = cluster.simulation.disk({2})->watched_path();
    const bool is_reused = now && now != file && now->ends_with(".wal");
    CHECK((is_reused || !cluster.simulation.is_damaged({2})));
    CHECK(cluster.simulation.status({2}).applied == cluster.simulation.status({1}).applied);
  }
}

TEST_CASE("an empty disk has nothing to damage") {
  FaultFileSystem empty;
  for (const DiskPart part : {DiskPart::hard_state, DiskPart::log_middle, DiskPart::log_tail, DiskPart::snapshot}) {
    CHECK_FALSE(testkit::wal_storages().find(empty, {1}, part).has_value());
  }
}

}  // namespace libraft::test
