// The suspicion after a torn write, over a restart.
#include "support/forwarding_storage.hpp"
#include "wal_world.hpp"

#include <vector>

namespace libraft::test {
namespace {

/// Reports a torn write, whatever its files contain.
struct TornStorage final : ForwardingStorage {
  using ForwardingStorage::ForwardingStorage;
  Result<std::optional<RecoveredState>> open() override {
    auto opened = ForwardingStorage::open();
    if (opened && *opened) (*opened)->loss.is_suspected = true;
    return opened;
  }
  std::error_code write_memo(std::string_view memo) override { return wrapped().write_memo(memo); }
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return kNewestClusterVersion; }
};

/// Starts a node that finds a torn write. Later starts find none.
void start_torn(WalWorld& world, Member& member) {
  const auto sound = member.wrap_storage;
  member.wrap_storage = [sound](std::unique_ptr<Storage> unused) {
    return std::make_unique<TornStorage>(sound(std::move(unused)));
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
  REQUIRE(mentions(follower.status().abstention, "torn write"));

  world.restart(follower);
  CHECK(mentions(follower.status().abstention, "torn write"));
  world.pass(3s);
  CHECK(follower.status().abstention.empty());
  world.restart(follower);
  CHECK(follower.status().abstention.empty());
}

TEST_CASE("a repair that drops an entry of the node's own term ends the suspicion after an earlier torn write") {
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
  REQUIRE(world.run_until([&] { return leader.node->metrics().repairs == 1 && leader.status().repair.empty(); }));
  CHECK(leader.status().abstention.empty());
  CHECK(world.all_reach({"a"}));
}

TEST_CASE("a suspicion outlasts the drop of an older entry, and delays the repair of a peer until a person accepts") {
  WalWorld world(3);
  const auto strand = [&world](Member& leader, const char* command) {
    world.network.disconnect(leader.id);
    leader.propose(command);
    world.pass(600ms);
    leader.crash();
  };
  Member& torn = world.start();
  world.write({"a"});
  strand(torn, "stranded");
  Member& newer = world.elect();
  Member& intact = world[6 - torn.id.value - newer.id.value];
  world.pass(300ms);
  strand(newer, "also lost");
  const Term newest_term = intact.status().term;
  // The node learns the term from a refusal, while nobody can lead.
  const Duration election_timeout = std::exchange(intact.options.core.election_timeout, 60s);
  world.restart(intact);
  intact.options.core.election_timeout = election_timeout;
  start_torn(world, torn);
  REQUIRE(world.run_until([&] { return torn.status().term >= newest_term; }));
  world.pass(300ms);
  world.stop_all();
  world.flip(torn, ".wal", "stranded");
  world.flip(newer, ".wal", "also lost");

  world.create_and_start(torn);
  world.create_and_start(newer);
  world.create_and_start(intact);
  REQUIRE(world.run_until([&] { return torn.node->metrics().repairs == 1 && torn.status().repair.empty(); }));
  world.pass(60s);
  CHECK_FALSE(torn.status().abstention.empty());
  CHECK_FALSE(newer.status().repair.empty());
  CHECK(torn.status().awaited_voters == std::vector{newer.id});
  torn.node->accept_loss();
  CHECK(world.run_until([&] { return newer.status().repair.empty(); }, 10s));
  CHECK(torn.logger->count("finds no intact copy") == 1);
  CHECK(world.all_reach({"a"}));
}

}  // namespace libraft::test
