// Whole nodes on a shared log, which repair their group from their peers and from their own state.
#include "wal_world.hpp"

#include <libraft/storage/shared_log.hpp>

namespace libraft::test::shared_log_nodes {
namespace {

/// Each node has a log of its own, which ends with its storage.
void use_shared_logs(WalWorld& world) {
  for (std::uint64_t id = 1; id <= 3; ++id) {
    world[id].wrap_storage = [files = &world.disk(world[id])](const std::unique_ptr<Storage>&) {
      const auto log = shared_log("/data", {.files = files, .segment_bytes = 4096, .has_thread = false});
      static_cast<void>(log->open());  // the storage reports an error
      return log->storage(GroupId{});
    };
  }
}

void compact_all(NodeOptions& options) {
  options.core.trailing_entries = options.core.trailing_entries_for_followers_max = 0;
}

}  // namespace

TEST_CASE("a running node repairs a damaged entry in a shared log, which then opens again") {
  WalWorld world(3);
  use_shared_logs(world);
  Member& damaged = world.follower_of(world.start());
  world.write({"first", "second", "third"});
  world.flip(damaged, ".wal", "second");
  REQUIRE(world.run_until([&] { return damaged.node->metrics().repairs == 1; }, 60s));
  world.write({"fourth"});
  world.restart(damaged);
  CHECK(world.all_reach({"first", "second", "third", "fourth"}));
  CHECK(damaged.node->metrics().damage_found == 0);
}

TEST_CASE("a node that starts with a damaged snapshot in a shared log gets the state from its peers") {
  WalWorld world(3, compact_all);
  use_shared_logs(world);
  Member& damaged = world.follower_of(world.start());
  world.write({"first", "second"});
  SECTION("as a snapshot") {
    world.take_snapshots();
  }
  SECTION("as entries") {
    damaged.snapshot();
    world.pass(100ms);
  }
  world.write({"third"});
  damaged.crash();
  world.flip(damaged, ".snapshot", "second");
  world.restart(damaged);
  CHECK(world.all_reach({"first", "second", "third"}));
  CHECK(damaged.node->metrics().repairs == 1);
  world.restart(damaged);
  CHECK(world.all_reach({"first", "second", "third"}));
  CHECK(damaged.node->metrics().damage_found == 0);
}

}  // namespace libraft::test::shared_log_nodes
