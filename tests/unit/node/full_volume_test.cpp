// Volumes that are small or full.
#include "storage/quota_tracker.hpp"
#include "storage/wal/wal_storage.hpp"
#include "support/catch.hpp"
#include "wal_world.hpp"

#include <string>

using namespace libraft;
using namespace libraft::test;

namespace {

constexpr std::uint64_t kVolumeBytes = 256u << 10;

Future<Applied> write_block(WalWorld& world, Member& leader) {
  auto done = leader.propose(std::string(1000, 'x'));
  REQUIRE(world.run_until([&] { return done->calls == 1; }));
  return done;
}

/// Keeps the state small, as overwrites do.
void forget_commands(WalWorld& world, std::uint64_t nodes) {
  for (std::uint64_t id = 1; id <= nodes; ++id) {
    if (world[id].machine->commands.size() > 40) world[id].machine->commands.resize(40);
  }
}

/// Has only room for the snapshots that a test allows, and forgets its state when a restore fails.
struct CrampedList final : StateMachine {
  CrampedList(std::shared_ptr<ListMachine::State> state, const bool& room) : list(std::move(state)), has_room(room) {}

  void apply(ApplyBatch& batch) override { whole().apply(batch); }
  std::unique_ptr<SnapshotTask> begin_snapshot() override { return whole().begin_snapshot(); }
  Result<Bytes> query(std::string_view request) override { return whole().query(request); }
  std::error_code restore(SnapshotReader& snapshot) override {
    is_whole = has_room;
    list.state->commands.clear();
    return has_room ? list.restore(snapshot) : errc::no_space;
  }
  ListMachine& whole() {
    if (!is_whole) throw std::logic_error("the state is incomplete");
    return list;
  }

  ListMachine list;
  const bool& has_room;
  bool is_whole = true;
};

/// A follower needs a snapshot, for which its state machine has no room.
struct CrampedFollower {
  explicit CrampedFollower(Duration no_space_max = Duration::max())
      : world(3,
              [&](NodeOptions& options) {
                options.core.trailing_entries = options.core.trailing_entries_for_followers_max = 0;
                options.no_space_max = no_space_max;
              }),
        follower(world.follower_of(world.start())) {
    world.write({"a"});
    follower.crash();
    follower.make_machine = [this] { return std::make_unique<CrampedList>(follower.machine, has_room); };
    world.write({"b"});
    world.pass(2s);
    world.take_snapshots();
    world.create_and_start(follower);
    world.pass(5s);
  }

  bool has_room = false;
  WalWorld world;
  Member& follower;
};

}  // namespace

TEST_CASE("overwrites of a state that fits never fill a volume") {
  const std::uint64_t nodes = GENERATE(1u, 3u);
  WalWorld world(nodes);
  for (std::uint64_t id = 1; id <= nodes; ++id) world.disk(world[id]).set_bytes_max(kVolumeBytes);
  Member& leader = world.start();
  for (int i = 0; i < 600; ++i) {
    REQUIRE(write_block(world, leader)->is_done());
    forget_commands(world, nodes);
  }
  CHECK(leader.node->metrics().snapshots_taken < 80);
  for (std::uint64_t id = 1; id <= nodes; ++id) CHECK(world[id].logger->count("the disk is full") == 0);
}

TEST_CASE("a cluster without space refuses commands, serves reads, survives a restart and resumes") {
  const std::uint64_t nodes = GENERATE(1u, 3u);
  WalWorld world(nodes);
  for (std::uint64_t id = 1; id <= nodes; ++id) world.disk(world[id]).set_bytes_max(kVolumeBytes);
  world.start();
  std::error_code refusal;
  // A compaction frees the padding of the log, so the first refusal need not last.
  for (int i = 0, refused = 0; i < 600 && refused < 2; ++i) {
    refusal = write_block(world, world.elect())->error;
    refused = refusal == errc::no_space ? refused + 1 : 0;
    if (refused == 1) world.pass(10s);
  }
  REQUIRE(refusal == errc::no_space);
  CHECK(refusal == condition::retry_safe);
  CHECK(world.elect().machine->commands.size() > 80);
  world.pass(60s);

  world.stop_all();
  world.start();
  world.pass(5s);
  Member& leader = world.elect();
  const auto read = leader.read_index();
  world.pass(100ms);
  CHECK(read->is_done());
  CHECK(leader.status().impairment == Impairment::no_space);
  CHECK(write_block(world, leader)->error == errc::no_space);

  for (std::uint64_t id = 1; id <= nodes; ++id) world.disk(world[id]).set_bytes_max(4 * kVolumeBytes);
  world.pass(2s);
  CHECK(write_block(world, world.elect())->is_done());
  CHECK(leader.status().impairment == Impairment::none);
}

TEST_CASE("one small volume does not stop the cluster, and its node keeps its reserve") {
  const bool is_leader = GENERATE(true, false);
  WalWorld world(3);
  Member& first = world.start();
  Member& small = is_leader ? first : world.follower_of(first);
  world.disk(small).set_bytes_max(kVolumeBytes);
  int done = 0;
  for (int i = 0; i < 300; ++i) {
    done += write_block(world, world.elect())->is_done() ? 1 : 0;
    world.pass(20ms);
  }
  CHECK(done > 280);
  CHECK_FALSE(small.leads());
  CHECK(small.logger->count("the disk is full") == 0);
  world.disk(small).set_bytes_max(8 * kVolumeBytes);
  CHECK(world.all_reach(world.elect().machine->commands));
}

TEST_CASE("a node frees the entries behind its snapshot if there is no room for another one") {
  WalWorld world(1);
  Member& node = world.start();
  for (int i = 0; i < 100; ++i) REQUIRE(write_block(world, node)->is_done());
  world.take_snapshots();
  REQUIRE(node.status().log_start == LogId{});
  world.disk(node).set_bytes_max(world.disk(node).bytes_used() + (80u << 10));
  world.pass(1s);
  CHECK(node.node->metrics().snapshots_taken == 1);
  CHECK(write_block(world, node)->is_done());
}

TEST_CASE("a single node whose storage reports no free space serves reads while a write waits for room") {
  NodeWorld world(1);
  world.create_and_start_all();
  Member& node = world.elect();
  node.disk->set_bytes_max(0);
  node.propose("waits");
  world.pass(60s);
  const auto refused = node.propose("refused");
  const auto read = node.read_index();
  world.pass(20ms);
  CHECK(refused->error == errc::no_space);
  CHECK(read->is_done());
  node.disk->set_bytes_max(MemoryDisk::kUnlimited);
  world.pass(1s);
  node.propose("later");
  world.run();
  CHECK(node.machine->commands == std::vector<std::string>{"waits", "later"});
}

TEST_CASE("a log that has filled a hidden quota makes room by removing the entries behind its snapshot") {
  WalWorld world(1);
  Member& node = world.start();
  for (int i = 0; i < 100; ++i) {
    REQUIRE(write_block(world, node)->is_done());
    forget_commands(world, 1);
  }
  world.take_snapshots();
  REQUIRE(node.status().log_start == LogId{});
  world.disk(node).set_quota(world.disk(node).bytes_used() + (16u << 10));
  const auto large = node.propose(std::string(100'000, 'x'));
  world.pass(2s);
  CHECK(large->is_done());
  CHECK(node.logger->count("the disk is full") == 1);
  CHECK(node.status().log_start != LogId{});
  const std::vector<std::string> commands = node.machine->commands;
  world.restart(node);
  CHECK(world.all_reach(commands));
}

TEST_CASE("a snapshot is published ahead of a write that waits for the space which it frees") {
  WalWorld world(1, [](NodeOptions& options) { options.core.trailing_entries = 0; });
  Member& node = world.start();
  for (int i = 0; i < 100; ++i) {
    REQUIRE(write_block(world, node)->is_done());
    forget_commands(world, 1);
  }
  world.disk(node).set_quota(world.disk(node).bytes_used() + (80u << 10));
  const auto large = node.propose(std::string(100'000, 'x'));
  world.pass(2s);
  CHECK(large->is_done());
  CHECK(node.logger->count("the disk is full") == 1);
  CHECK(node.status().snapshot != LogId{});
  const std::vector<std::string> commands = node.machine->commands;
  world.restart(node);
  CHECK(world.all_reach(commands));
}

TEST_CASE("a node keeps its reserve under a hidden quota that it has met, and notices when the quota grows") {
  WalWorld world(1, [](NodeOptions& options) { options.core.snapshot_after_entries = 10; });
  Member& node = world[1];
  node.wrap_storage = [&](const std::unique_ptr<Storage>&) {
    const std::shared_ptr<FileSystem> disk(std::shared_ptr<void>(), &world.disk(node));
    const auto files = std::make_shared<storage::QuotaTracker>(disk, storage::QuotaProbes{.trusted_bytes = 4u << 20});
    return storage::wal::storage_in({files, "/data"}, {.segment_bytes = 128u << 10});
  };
  world.disk(node).set_quota(2 * kVolumeBytes - 1);
  world.start();
  for (int i = 0; i < 400; ++i) {
    const std::error_code error = write_block(world, node)->error;
    if (error) {
      for (const std::string& line : node.logger->lines) UNSCOPED_INFO(line);
    }
    REQUIRE(error.message() == std::error_code().message());
    forget_commands(world, 1);
  }
  REQUIRE(node.status().space->free_bytes < 2 * kVolumeBytes);

  for (int i = 0; i < 600 && node.status().impairment == Impairment::none; ++i) write_block(world, node);
  REQUIRE(node.status().impairment == Impairment::no_space);
  world.disk(node).set_quota(8 * kVolumeBytes);
  world.pass(10s);
  CHECK(node.status().impairment == Impairment::none);
  CHECK(write_block(world, node)->is_done());
}

TEST_CASE("a restore that finds no space pauses the node, which resumes by itself") {
  CrampedFollower test;
  Member& follower = test.follower;
  test.world.write({"c"});
  const auto read = follower.query("", Consistency::local);
  test.world.pass(60s);
  CHECK(read->error == errc::not_caught_up);
  CHECK(follower.status().state == NodeState::running);
  CHECK(follower.status().impairment == Impairment::no_space);
  CHECK(follower.logger->count("no space to restore a snapshot") == 1);

  test.has_room = true;
  CHECK(test.world.all_reach({"a", "b", "c"}));
  CHECK(follower.status().impairment == Impairment::none);
  CHECK(follower.logger->count("by the snapshot of the leader") == 1);
  CHECK(follower.logger->count("never committed") == 0);
}

TEST_CASE("a start waits for space to restore its snapshot, and a stop ends the wait") {
  CrampedFollower test;
  Member& follower = test.follower;
  follower.crash();
  follower.create();
  const auto started = follower.start();
  test.world.pass(60s);
  REQUIRE(started->calls == 0);
  CHECK(follower.status().impairment == Impairment::no_space);
  if (GENERATE(true, false)) {
    test.has_room = true;
    CHECK(test.world.all_reach({"a", "b"}));
    CHECK(started->is_done());
  } else {
    const auto stopped = follower.stop();
    test.world.run();
    CHECK(started->error == errc::stopped);
    CHECK(stopped->is_done());
  }
}

TEST_CASE("with no_space_max, a restore that finds no space for so long fails the node") {
  CrampedFollower test(20s);
  if (GENERATE(true, false)) test.world.restart(test.follower);
  CHECK_FALSE(test.follower.status().failure);
  test.world.pass(21s);
  REQUIRE(test.follower.status().failure);
  CHECK(test.follower.status().failure->error == errc::no_space);
}

TEST_CASE("a reader of the feed holds the log only while the volume has room") {
  WalWorld world(1, [](NodeOptions& options) { options.core.held_bytes_max = 1u << 30; });
  world.disk(world[1]).set_bytes_max(kVolumeBytes);
  Member& node = world.start();
  for (int i = 0; i < 600; ++i) {
    REQUIRE(write_block(world, node)->is_done());
    forget_commands(world, 1);
  }
  auto [done, batch] = make_request<CommandBatch>();
  node.node->read_commands({1}, {}, std::move(done));
  world.run();
  CHECK(batch->error == errc::compacted);
}
