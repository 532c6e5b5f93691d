// The suspicion after a torn write, over a restart.
#include "support/forwarding_storage.hpp"
#include "wal_world.hpp"

namespace libraft::test {
namespace {

/// Reports a torn write, whatever its files contain.
struct TornStorage final : ForwardingStorage {
  explicit TornStorage(std::unique_ptr<Storage> below, Storage& same)
      : ForwardingStorage(std::move(below)), files(same) {}
  Result<std::optional<RecoveredState>> open() override {
    auto opened = ForwardingStorage::open();
    if (opened && *opened) (*opened)->loss.is_suspected = true;
    return opened;
  }
  std::error_code write_memo(std::string_view memo) override { return files.write_memo(memo); }
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return kNewestClusterVersion; }

  Storage& files;
};

/// Starts a node that finds a torn write. Later starts find none.
void start_torn(WalWorld& world, Member& member) {
  const auto sound = member.wrap_storage;
  member.wrap_storage = [sound](std::unique_ptr<Storage> unused) {
    auto files = sound(std::move(unused));
    Storage& same = *files;
    return std::make_unique<TornStorage>(std::move(files), same);
  };
  world.create_and_start(member);
  world.run();
  member.wrap_storage = sound;
}

}  // namespace

TEST_CASE("a node withholds its vote after a torn write until it has caught up, however often it restarts") {
  WalWorld world(3);
  Member& follower = world.follower_of(world.start());
  world.write({"a"});
  follower.crash();
  world.write({"b"});
  start_torn(world, follower);
  const std::string abstention = follower.status().abstention;
  REQUIRE_FALSE(abstention.empty());

  world.restart(follower);
  CHECK(follower.status().abstention == abstention);
  world.pass(3s);
  CHECK(follower.status().abstention.empty());
  world.restart(follower);
  CHECK(follower.status().abstention.empty());
}

TEST_CASE("a repair that drops uncommitted entries ends the suspicion after an earlier torn write") {
  WalWorld world(3);
  Member& leader = world.start();
  world.write({"a"});
  for (std::uint64_t id = 1; id <= 3; ++id) {
    if (&world[id] != &leader) world[id].crash();
  }
  leader.propose("stranded");
  world.pass(600ms);
  leader.crash();
  start_torn(world, leader);
  REQUIRE_FALSE(leader.status().abstention.empty());
  leader.crash();
  world.flip(leader, ".wal", "stranded");
  world.create_and_start_all();
  REQUIRE(world.run_until([&] {
    return leader.status().repair.empty() && leader.status().state == NodeState::running &&
           leader.node->metrics().repairs == 1;
  }));
  CHECK(leader.status().abstention.empty());
  CHECK(world.all_reach({"a"}));
}

}  // namespace libraft::test
