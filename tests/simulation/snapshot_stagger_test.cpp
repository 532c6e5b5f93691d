// The members of a cluster take the snapshots of a large state at different times.
#include "support/catch.hpp"

#include <libraft/testkit/simulation.hpp>

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>

namespace libraft::test {
namespace {

struct SizedState final : StateMachine {
  explicit SizedState(std::size_t snapshot_bytes) : bytes(snapshot_bytes) {}
  void apply(ApplyBatch&) override {}
  std::unique_ptr<SnapshotTask> begin_snapshot() override { return snapshot_of(Bytes(std::string(bytes, 's'))); }
  std::error_code restore(SnapshotReader&) override { return {}; }

  std::size_t bytes;
};

/// Returns how many commands of 12 KiB, with their padding, lie between the first two snapshots of each node.
std::map<std::uint64_t, std::uint64_t> snapshot_periods(std::size_t state_bytes) {
  testkit::SimulationOptions options;
  options.core.snapshot_after_entries = 5;
  options.core.snapshot_growth_factor = 1;
  testkit::Simulation cluster(
      options, [=](NodeId) { return std::make_unique<SizedState>(state_bytes); }, testkit::wal_storages());
  cluster.start_all();
  REQUIRE(cluster.run_until([&] { return cluster.leader() != NodeId{}; }, std::chrono::seconds(10)));
  std::map<std::uint64_t, std::set<std::uint64_t>> snapshots;
  for (int i = 0; i < 70; ++i) {
    cluster.propose(cluster.leader(), Bytes(std::string(10'000, 'c')), {}, [](std::error_code, const Applied&) {});
    cluster.run_for(std::chrono::milliseconds(300));
    for (std::uint64_t id = 1; id <= 3; ++id) snapshots[id].insert(cluster.status({id}).snapshot.index.value);
  }
  std::map<std::uint64_t, std::uint64_t> periods;
  for (auto& [id, indexes] : snapshots) {
    indexes.erase(0);
    REQUIRE(indexes.size() >= 2);
    periods[id] = *std::next(indexes.begin()) - *indexes.begin();
  }
  return periods;
}

}  // namespace

TEST_CASE("each voter has its own period for the snapshots of a large state, and the same for a small one") {
  using Periods = std::map<std::uint64_t, std::uint64_t>;
  CHECK(snapshot_periods(361'000) == Periods{{1, 30}, {2, 40}, {3, 50}});
  CHECK(snapshot_periods(1000) == Periods{{1, 5}, {2, 5}, {3, 5}});
}

}  // namespace libraft::test
