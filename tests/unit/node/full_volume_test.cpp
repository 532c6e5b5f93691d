// Volumes that are small or full.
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
