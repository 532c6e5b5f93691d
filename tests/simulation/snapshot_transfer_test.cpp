// A large state reaches a node that was away, although clients write, newer snapshots are taken, and the transfer is
// interrupted.
#include "simulation/node_access.hpp"
#include "support/catch.hpp"

#include <libraft/error.hpp>
#include <libraft/testkit/fault_file_system.hpp>
#include <libraft/testkit/simulation.hpp>

#include <algorithm>
#include <string>

using namespace libraft;
using libraft::testkit::Simulation;
using libraft::testkit::SimulationOptions;
using libraft::testkit::Unsynced;
using std::chrono::milliseconds;
using std::chrono::seconds;

namespace {

constexpr std::size_t kStateBytes = 60'000;

/// Counts the commands, and has a snapshot of `bytes`.
class LargeCounter final : public StateMachine {
 public:
  explicit LargeCounter(std::size_t bytes = kStateBytes) : bytes_(bytes) {}

  void apply(ApplyBatch& batch) override { count_ += batch.size(); }
  std::unique_ptr<SnapshotTask> begin_snapshot() override {
    std::string state = std::to_string(count_) + " ";
    state.resize(bytes_, 'x');
    return snapshot_of(Bytes(std::move(state)));
  }
  std::error_code restore(SnapshotReader& snapshot) override {
    const auto state = read_all(snapshot, bytes_);
    if (!state) return state.error();
    count_ = std::stoull(std::string(state->view()));
    return {};
  }

 private:
  std::size_t bytes_;
  std::uint64_t count_ = 0;
};

/// A node that was away receives a snapshot in about three seconds.
struct Scene {
  Scene()
      : cluster(
            options(), [](NodeId) { return std::make_unique<LargeCounter>(); }, testkit::wal_storages()) {
    set_limits(cluster, [](NodeId) { return base::Limits{.snapshot_chunk_bytes = 1000}; });
    cluster.start_all();
    REQUIRE(cluster.run_until([&] { return cluster.leader() != NodeId{}; }, seconds(10)));
    leader = cluster.leader();
    away = leader == NodeId{1} ? NodeId{2} : NodeId{1};
    term = cluster.status(leader).term;
    cluster.crash(away);
    write_for(seconds(2));
    cluster.start(away);
    write_for(seconds(1));
    REQUIRE(received() > 0);
  }

  static SimulationOptions options() {
    SimulationOptions options;
    options.core.snapshot_after_entries = 10;
    options.core.trailing_entries = 0;
    options.core.trailing_entries_for_followers_max = 0;
    options.core.snapshot_bytes_per_second_max = 20'000;
    return options;
  }

  void write_for(Duration duration) {
    for (const TimePoint end = cluster.now() + duration; cluster.now() < end; cluster.run_for(milliseconds(50))) {
      cluster.propose(leader, Bytes("x"), {}, [](std::error_code, const Applied&) {});
    }
  }

  /// The number of bytes of the unfinished snapshot on the disk of the node that was away.
  [[nodiscard]] std::size_t received() const {
    for (const std::string& path : cluster.disk(away)->paths()) {
      if (path.ends_with(".part")) return cluster.disk(away)->contents(path)->size();
    }
    return 0;
  }

  void check_arrival(Duration limit) {
    write_for(limit);
    CHECK(cluster.metrics(away).snapshots_installed == 1);
    CHECK(
        cluster.run_until([&] { return cluster.status(away).applied == cluster.status(leader).applied; }, seconds(1)));
    CHECK(cluster.metrics(leader).snapshots_sent == 1);
    CHECK(cluster.metrics(away).elections_started == 0);
    CHECK(cluster.status(leader).term == term);
    CHECK(received() == 0);
  }

  Simulation cluster;
  NodeId leader;
  NodeId away;
  Term term;
};

}  // namespace

TEST_CASE("a snapshot arrives although newer ones are taken during the transfer") {
  Scene scene;
  scene.check_arrival(seconds(3));
}

TEST_CASE("the transfer of a snapshot continues after a lost connection") {
  Scene scene;
  const std::size_t before = scene.received();
  scene.cluster.cut(scene.leader, scene.away, true);
  scene.write_for(milliseconds(700));  // less than an election timeout
  scene.cluster.heal();
  CHECK(scene.received() >= before);
  scene.check_arrival(seconds(3));
}

TEST_CASE("the transfer of a snapshot continues after a restart of the receiver") {
  Scene scene;
  const std::size_t before = scene.received();
  scene.cluster.crash(scene.away, Unsynced::kept);
  scene.write_for(seconds(5));
  scene.cluster.start(scene.away);
  CHECK(scene.received() >= before);
  scene.check_arrival(seconds(3));
}

TEST_CASE("a follower needs no snapshot while the log behind a large one reaches back far enough") {
  const auto snapshots_after_missing = [](int writes) {
    SimulationOptions options;
    options.core.trailing_entries = options.core.trailing_entries_for_followers_max = 0;
    options.core.snapshot_bytes_per_trailing_entry = 1000;
    Simulation cluster(
        options, [](NodeId) { return std::make_unique<LargeCounter>(120'000); }, testkit::wal_storages());
    set_limits(cluster, [](NodeId) { return base::Limits{.snapshot_chunk_bytes = 1000}; });
    cluster.start_all();
    REQUIRE(cluster.run_until([&] { return cluster.leader() != NodeId{}; }, seconds(10)));
    const NodeId leader = cluster.leader();
    const NodeId away = leader == NodeId{1} ? NodeId{2} : NodeId{1};
    const auto write = [&](int count) {
      for (int i = 0; i < count; ++i) cluster.propose(leader, Bytes("x"), {}, [](std::error_code, const Applied&) {});
      cluster.run_for(seconds(2));
    };
    write(50);
    cluster.crash(away, Unsynced::kept);
    write(writes);
    cluster.take_snapshot(leader, seconds(1), [](std::error_code, LogId) {});
    cluster.run_for(seconds(1));
    const Status status = cluster.status(leader);
    CHECK(status.snapshot.index.value - status.log_start.index.value == 120);
    cluster.start(away);
    CHECK(cluster.run_until([&] { return cluster.status(away).applied >= status.applied; }, seconds(10)));
    return cluster.metrics(away).snapshots_installed;
  };
  CHECK(snapshots_after_missing(100) == 0);
  CHECK(snapshots_after_missing(140) == 1);
}
