// A cluster that lost a majority of its members for good.
#include <libraft/storage/recover_cluster.hpp>

#include "base/digest.hpp"
#include "base/index_bump.hpp"
#include "node_world.hpp"
#include "support/catch.hpp"

#include <libraft/error.hpp>

namespace libraft::test {
namespace {

/// Gives the node the recovered data.
std::error_code recover(Member& survivor, ClusterId cluster) {
  const auto fresh = std::make_shared<MemoryDisk>();
  const auto error = recover_cluster(*memory_storage(survivor.disk), *memory_storage(fresh), {cluster, {999}, ""});
  if (error) return error;
  survivor.disk = fresh;
  survivor.options.cluster = cluster;
  survivor.options.bootstrap.reset();
  return {};
}

}  // namespace

TEST_CASE("one survivor continues alone with all data, and other nodes join it") {
  const bool has_snapshot = GENERATE(false, true);
  NodeWorld world(3);
  world.create_and_start_all();
  Member& leader = world.elect();
  for (const char* command : {"a", "b", "c"}) {
    const auto done = leader.propose(command);
    REQUIRE(world.run_until([&] { return done->is_done(); }));
    if (!has_snapshot || command[0] != 'b') continue;
    const auto saved = leader.snapshot();
    REQUIRE(world.run_until([&] { return saved->is_done(); }));
  }
  for (const std::uint64_t id : {1u, 2u, 3u}) world[id].crash();

  REQUIRE_FALSE(recover(leader, {8}));
  world.create_and_start(leader);
  REQUIRE(world.run_until([&] { return leader.leads(); }));
  const auto next = leader.propose("d");
  REQUIRE(world.run_until([&] { return next->is_done(); }));
  CHECK(leader.machine->commands == std::vector<std::string>{"a", "b", "c", "d"});

  // The others belong to the old cluster, so their data is of no use.
  Member& other = world[leader.id.value == 1 ? 2 : 1];
  other.lose_disk();
  other.options = leader.options;
  other.options.id = other.id;
  world.create_and_start(other);
  const auto change = leader.change({leader.id.value, other.id.value});
  REQUIRE(world.run_until([&] { return change->calls == 1; }));
  CHECK(change->is_done());
  world.pass(1s);
  CHECK(other.machine->commands == leader.machine->commands);
}

TEST_CASE("a log that disagrees with the snapshot is left out, as after a crash during its installation") {
  const auto old = memory_storage();
  REQUIRE(old->open());
  REQUIRE_FALSE(old->format({{7}, {}, {1}, {5}}, {{{{1}, ""}}, {}, {}, {}, {}}));
  std::vector<Entry> log;
  for (std::uint64_t index = 1; index <= 9; ++index) log.push_back({{{index}, {1}}, EntryKind::command, Bytes("old")});
  WriteBatch batch;
  batch.hard_state = HardState{{3}, {}};
  batch.entries = log;
  REQUIRE_FALSE(old->write(batch));
  SnapshotMeta meta;
  meta.last = {{5}, {2}};
  meta.size = 5;
  meta.digest = base::digest128("state");
  auto writer = old->create_snapshot(meta);
  REQUIRE(writer);
  REQUIRE_FALSE((*writer)->write("state"));
  REQUIRE_FALSE((*writer)->finish(meta));
  REQUIRE_FALSE(old->publish(*std::move(writer), {}));

  const auto fresh = memory_storage();
  const std::chrono::system_clock::time_point now;
  REQUIRE_FALSE(recover_cluster(*old, *fresh, {{8}, {999}, "", false, now}));
  const auto state = fresh->open();
  REQUIRE(state);
  REQUIRE(*state);
  CHECK((*state)->start == meta.last);
  CHECK((*state)->last == LogId{{6}, {3 + base::kBumpTerms}});  // the configuration of the new cluster
}

TEST_CASE("a cluster is recovered only from existing data and to an empty storage") {
  const auto empty = memory_storage();
  const auto target = memory_storage();
  std::string reason;
  CHECK(recover_cluster(*empty, *target, {{8}, {999}, ""}, &reason) == errc::not_formatted);
  CHECK(reason.starts_with("there is no old data"));

  const auto disk = std::make_shared<MemoryDisk>();
  const auto formatted = memory_storage(disk);
  REQUIRE(formatted->open());
  REQUIRE_FALSE(formatted->format({{7}, {}, {1}, {5}}, {}));
  formatted->close();
  const auto same = memory_storage(std::make_shared<MemoryDisk>());
  REQUIRE(same->open());
  REQUIRE_FALSE(same->format({{7}, {}, {1}, {5}}, {}));
  same->close();
  CHECK(recover_cluster(*formatted, *same, {{8}, {999}, ""}, &reason) == errc::already_formatted);
  CHECK(reason.starts_with("the new storage is not empty"));
}

}  // namespace libraft::test
