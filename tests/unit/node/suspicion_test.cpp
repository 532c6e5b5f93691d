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

}  // namespace

TEST_CASE("a node withholds its vote after a torn write until it has caught up, however often it restarts") {
  WalWorld world(3);
  Member& follower = world.follower_of(world.start());
  world.write({"a"});
  follower.crash();
  world.write({"b"});
  const auto sound = follower.wrap_storage;
  follower.wrap_storage = [sound](std::unique_ptr<Storage> unused) {
    auto files = sound(std::move(unused));
    Storage& same = *files;
    return std::make_unique<TornStorage>(std::move(files), same);
  };
  world.create_and_start(follower);
  world.run();
  const std::string abstention = follower.status().abstention;
  REQUIRE_FALSE(abstention.empty());

  follower.wrap_storage = sound;
  world.restart(follower);
  CHECK(follower.status().abstention == abstention);
  world.pass(3s);
  CHECK(follower.status().abstention.empty());
  world.restart(follower);
  CHECK(follower.status().abstention.empty());
}

}  // namespace libraft::test
