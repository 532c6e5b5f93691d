// Nodes whose state machine has no snapshots.
#include "protocol/recovery/startup.hpp"
#include "support/catch.hpp"
#include "wal_world.hpp"

#include <libraft/backup.hpp>
#include <libraft/storage/recover_cluster.hpp>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace libraft::test::without_snapshots {

struct UnsavedList final : StateMachine {
  UnsavedList(std::shared_ptr<ListMachine::State> state, int& counter) : list(std::move(state)), asked(counter) {}

  void apply(ApplyBatch& batch) override { list.apply(batch); }
  std::unique_ptr<SnapshotTask> begin_snapshot() override {
    ++asked;
    return nullptr;
  }
  std::error_code restore(SnapshotReader&) override { return errc::no_snapshot; }
  [[nodiscard]] std::optional<LogIndex> durable_index() const override { return list.durable_index(); }

  ListMachine list;
  int& asked;
};

struct UnsavedWorld : WalWorld {
  explicit UnsavedWorld(std::uint64_t voters, const std::function<void(base::NodeSettings&)>& adjust = {})
      : WalWorld(voters, adjust) {
    for (std::uint64_t id = 1; id <= voters; ++id) {
      Member* const member = &(*this)[id];
      member->make_machine = [this, member] { return std::make_unique<UnsavedList>(member->machine, asked); };
    }
  }

  std::unique_ptr<Storage> storage() { return wal_storage("/data", {.files = &disk((*this)[1])}); }
  std::error_code write_block() {
    const auto done = elect().propose(std::string(4000, 'x'));
    REQUIRE(run_until([&] { return done->calls == 1; }));
    return done->error;
  }

  int asked = 0;  ///< the calls of begin_snapshot() on all nodes
};

TEST_CASE("a node without snapshots asks once, keeps its log, and brings a new member up to date from it") {
  const bool counts_bytes = GENERATE(false, true);
  UnsavedWorld world(3, [counts_bytes](NodeOptions& options) {
    options.core.snapshot_after_entries = counts_bytes ? 0 : 2;
    options.core.snapshot_after_bytes = counts_bytes ? 64 : 0;
    options.core.trailing_entries = options.core.trailing_entries_for_followers_max = 0;
  });
  Member& leader = world.start();
  world.write({"a", "b", "c"});
  world.pass(20 * leader.options.core.election_timeout);
  world.write({"d"});
  CHECK(world.asked == 3);
  CHECK(leader.logger->count("has no snapshots") == 1);

  const Member& newcomer = world.start_newcomer(4);
  const auto changed = leader.change({1, 2, 3, 4});
  REQUIRE(world.run_until([&] { return changed->is_done(); }));
  world.restart(leader);
  CHECK(world.all_reach({"a", "b", "c", "d"}));
  CHECK(newcomer.machine->commands == leader.machine->commands);
  CHECK(newcomer.machine->restores == 0);
}

TEST_CASE("a node without snapshots refuses each snapshot and each backup at once") {
  UnsavedWorld world(3);
  Member& leader = world.start();
  world.write({"a"});
  for (Member* member : {&leader, &leader, &world.follower_of(leader)}) {
    const auto snapshot = member->snapshot();
    world.run();
    CHECK(snapshot->error == errc::no_snapshot);
    auto [done, backup] = make_request<Backup>();
    member->node->backup({}, std::move(done));
    world.run();
    CHECK(backup->error == errc::no_snapshot);
    CHECK(member->logger->count("has no snapshots") == 1);
    CHECK(member->logger->count("could not save") == 0);
  }
  world.write({"b"});
  CHECK(world.all_reach({"a", "b"}));
}

TEST_CASE("a node without snapshots reserves no room for one, and pauses when its volume is full") {
  constexpr std::uint64_t kVolume = 512u << 10;
  UnsavedWorld world(1);
  world.disk(world[1]).set_bytes_max(kVolume);
  Member& member = world.start();
  std::error_code error;
  for (int count = 0; count < 200 && !error; ++count) error = world.write_block();
  CHECK(error == errc::no_space);
  CHECK(world.disk(member).free_bytes("/data").value() < kVolume / 4);
  const std::size_t lines = member.logger->lines.size();
  world.pass(100 * member.options.core.election_timeout);
  CHECK(world.asked == 1);
  CHECK(member.logger->lines.size() == lines);

  // This would be too little for a snapshot, and a restarted node does not know yet that it takes none.
  world.disk(member).set_bytes_max(kVolume + kVolume / 4);
  if (GENERATE(false, true)) world.restart(member);
  world.pass(5s);
  CHECK_FALSE(world.write_block());
}

TEST_CASE(
    "a running node without snapshots repairs its log from its peers, also if it has applied more than it stored") {
  UnsavedWorld world(3, [](NodeOptions& options) { options.scrub_pause = 1s; });
  Member& follower = world.follower_of(world.start());
  world.write({"first", "second"});
  follower.runtime->block(Lane::storage, GENERATE(false, true));
  world.write({"third", "fourth", "fifth"});
  REQUIRE(follower.machine->commands.size() >= 4);  // only the write of the third one may have begun
  world.flip(follower, ".wal", "first");
  REQUIRE(world.run_until([&] { return !follower.status().repair.empty() || follower.node->metrics().repairs != 0; }));
  follower.runtime->block(Lane::storage, false);
  CHECK(world.all_reach({"first", "second", "third", "fourth", "fifth"}));
  CHECK(follower.node->metrics().repairs == 1);
  world.restart(follower);
  CHECK(world.all_reach({"first", "second", "third", "fourth", "fifth"}));
}

TEST_CASE("applied entries replace the stored entries of a deposed leader") {
  RecoveredState state;
  state.hard_state = {{2}, NodeId{1}};
  state.last = {{6}, {2}};
  state.term_runs = {{{4}, {1}}, state.last};
  state.configurations = {{}, {{{5}, {2}}, {}}};
  state.loss.last = {{7}, {2}};
  const std::vector<Entry> entries{{{{4}, {3}}, EntryKind::noop, {}}, {{{5}, {3}}, EntryKind::command, Bytes("a")}};
  const WriteBatch batch = protocol::append_committed(state, entries);

  RecoveredState expected;
  expected.hard_state = {{3}, std::nullopt};
  expected.last = entries.back().id;
  expected.term_runs = {{{3}, {1}}, expected.last};
  expected.configurations.resize(1);
  expected.log_bytes = charged_bytes(entries.front()) + charged_bytes(entries.back());
  CHECK(state == expected);
  CHECK(batch.truncate_from == LogIndex{4});
  CHECK(batch.hard_state == expected.hard_state);
  CHECK(batch.entries.size() == 2);
}

TEST_CASE("a recovered cluster keeps all entries until its state machine has snapshots") {
  UnsavedWorld old(1);
  old.start();
  old.write({"a", "b"});
  old.stop_all();
  UnsavedWorld world(1);
  REQUIRE_FALSE(recover_cluster(*old.storage(), *world.storage(),
                                {{7}, {77}, "", false, std::chrono::system_clock::time_point{}}));
  Member& member = world[1];
  if (GENERATE(false, true)) member.durable = LogIndex{};
  world.create_and_start_all();
  const Failure failure = member.status().failure.value();
  CHECK(failure.error == errc::no_snapshot);
  CHECK(mentions(failure.reason, "Implement begin_snapshot()"));
  if (member.durable) CHECK(member.machine->commands.empty());

  member.make_machine = nullptr;
  world.restart(member);
  CHECK(world.all_reach({"a", "b"}));
}

}  // namespace libraft::test::without_snapshots
