// Whole nodes after two faults: the power fails, and corruption takes the last write from all disks but one.
#include "filtered_transport.hpp"
#include "protocol/metadata.hpp"
#include "storage/shared/shared_log.hpp"
#include "wal_world.hpp"

#include <libraft/storage/shared_log.hpp>

#include <string>
#include <vector>

namespace libraft::test::patience {
namespace {

constexpr Duration kPatience = 10s;

/// A bare majority has committed "paid", and only `holder` still has it. No node runs.
struct LastCopy {
  LastCopy(std::uint64_t voters, bool is_shared, Duration patience = kPatience)
      : world(voters, [patience](base::NodeSettings& options) {
          options.core.torn_write_patience = patience;
          options.core.trailing_entries = options.core.trailing_entries_for_followers_max = 0;
          options.snapshot_chunk_bytes = 1;
        }) {
    for (std::uint64_t id = 1; id <= voters; ++id) use_one_segment(world[id], is_shared);
    holder = &world.start();
    world.write({"first", "second"});
    world.take_snapshots();
    for (std::uint64_t id = 1; id <= voters; ++id) {
      if (&world[id] != holder) (behind.size() < voters / 2 ? behind : torn).push_back(&world[id]);
    }
    for (Member* const member : behind) member->crash();
    const auto paid = holder->propose("paid");
    REQUIRE(world.run_until([&] { return paid->is_done(); }));
    for (Member* const member : torn) {
      world.disk(*member).power_off();
      member->crash();
      world.disk(*member).crash(0);
      world.flip(*member, ".wal", "paid");
    }
    holder->crash();
  }

  /// The superblock would vouch for the first write of a new segment.
  void use_one_segment(Member& member, bool is_shared) {
    member.wrap_storage = [files = &world.disk(member), is_shared](const std::unique_ptr<Storage>&) {
      if (!is_shared) return wal_storage("/data", {.files = files, .segment_bytes = 1u << 20});
      const auto log = storage::shared::hosted_log(
          "/data", {.files = files, .segment_bytes = 1u << 20, .memo_keeps_suspicion = true}, {.has_thread = false});
      static_cast<void>(log->open());  // the storage reports an error
      return log->storage(GroupId{});
    };
  }
  void boot(const std::vector<Member*>& members) {
    for (Member* const member : members) world.create_and_start(*member);
    world.run();
  }
  void check_nothing_lost(std::uint64_t reports = 0) {
    CHECK(world.all_reach({"first", "second", "paid"}));
    for (const Member* const member : torn) CHECK(member->node->metrics().possible_losses == reports);
  }

  WalWorld world;
  Member* holder = nullptr;
  std::vector<Member*> torn;
  std::vector<Member*> behind;
};

}  // namespace

TEST_CASE("the patience after a torn write does not run before a quorum has booted") {
  const std::uint64_t voters = GENERATE(3u, 5u);
  const bool is_shared = GENERATE(false, true);
  const bool is_holder_last = GENERATE(false, true);
  CAPTURE(voters, is_shared, is_holder_last);
  LastCopy test(voters, is_shared);
  test.boot(test.torn);
  REQUIRE(mentions(test.torn.front()->status().abstention, "torn write"));
  test.world.pass(3 * kPatience);
  test.boot(is_holder_last ? test.behind : std::vector{test.holder});
  test.world.pass(is_holder_last ? kPatience / 2 : 3 * kPatience);
  test.boot(is_holder_last ? std::vector{test.holder} : test.behind);
  test.check_nothing_lost(is_holder_last ? 0 : 1);  // nobody can tell that the late voters were behind
}

TEST_CASE("the patience after a torn write does not run while the voter with the newer log repairs") {
  const std::uint64_t voters = GENERATE(3u, 5u);
  const bool is_shared = GENERATE(false, true);
  const bool is_disk_slow = GENERATE(false, true);
  CAPTURE(voters, is_shared, is_disk_slow);
  LastCopy test(voters, is_shared);
  test.world.flip(*test.holder, "snapshot", "first");
  // The link to the holder has room for one chunk of a snapshot now and then.
  bool has_room = false;
  bool is_slow = !is_disk_slow;
  filter(*test.holder, [&](const Message& message) {
    return !carries<rpc::SnapshotWanted>(message) || !is_slow || std::exchange(has_room, false);
  });
  test.boot({test.holder});
  test.holder->runtime->block(Lane::storage, is_disk_slow);
  test.boot(test.torn);
  test.boot(test.behind);
  for (Duration passed{}; passed < 3 * kPatience; passed += 3s) {
    has_room = true;
    test.world.pass(3s);
  }
  REQUIRE_FALSE(test.holder->status().repair.empty());
  CHECK(test.world.leader() == nullptr);
  is_slow = false;
  test.holder->runtime->block(Lane::storage, false);
  test.check_nothing_lost();
  test.world.stop_all();
}

TEST_CASE("by default, a node names the voter that it waits for, until that returns or a person accepts the loss") {
  const bool is_shared = GENERATE(false, true);
  const bool returns = GENERATE(false, true);
  CAPTURE(is_shared, returns);
  LastCopy test(3, is_shared, CoreOptions{}.torn_write_patience);
  Member& torn = *test.torn.front();
  test.boot(test.torn);
  torn.node->accept_loss();
  test.world.run();
  test.world.restart(torn);  // ends the acceptance
  test.boot(test.behind);
  test.world.pass(120s);
  const std::string holder = "the log of node " + std::to_string(test.holder->id.value) + ".";
  REQUIRE(test.world.leader() == nullptr);
  CHECK(torn.status().awaited_voters == std::vector{test.holder->id});
  CHECK(mentions(torn.status().abstention, holder));
  CHECK(torn.logger->count("waits for " + holder) == 1);
  if (returns) {
    test.boot({test.holder});
    test.check_nothing_lost();
  } else {
    torn.node->accept_loss();
    test.world.pass(20s);
    test.world.write({"later"});
    CHECK(torn.node->metrics().possible_losses == 1);
  }
  CHECK(torn.status().awaited_voters.empty());
}

TEST_CASE("a node that gives up a voter reports a possible loss, and that voter reports what it drops") {
  const bool is_shared = GENERATE(false, true);
  LastCopy test(3, is_shared);
  Member& torn = *test.torn.front();
  test.boot(test.torn);
  test.boot(test.behind);
  test.world.pass(kPatience - 1s);
  CHECK(torn.node->metrics().possible_losses == 0);
  test.world.write({"later"});
  CHECK(torn.node->metrics().possible_losses == 1);
  CHECK(torn.logger->count("given up waiting for the log of node " + std::to_string(test.holder->id.value)) == 1);
  test.boot({test.holder});
  CHECK(test.world.all_reach({"first", "second", "later"}));
  CHECK(test.holder->logger->count("from before the start of this node") == 1);
}

TEST_CASE("a node keeps an entry that it knew to be committed, and fails") {
  const int way = GENERATE(0, 1, 2);
  const bool restarts = way != 0;
  const bool gets_snapshot = way == 2;
  CAPTURE(restarts, gets_snapshot);
  WalWorld world(3, [](base::NodeSettings& options) {
    options.core.torn_write_patience = kPatience;
    options.core.trailing_entries = options.core.trailing_entries_for_followers_max = 0;
    options.commit_store_delay = 200ms;
  });
  Member& holder = world.start();
  world.write({"first"});
  Member& behind = world.follower_of(holder);
  behind.crash();
  Member& torn = world.follower_of(holder);
  const auto paid = holder.propose("paid");
  REQUIRE(world.run_until([&] { return paid->is_done(); }));
  world.disk(torn).power_off();
  torn.crash();
  world.disk(torn).crash(0);
  world.flip(torn, ".wal", "paid");
  world.network.disconnect(holder.id);
  world.create_and_start(torn);
  world.create_and_start(behind);
  world.pass(2 * kPatience);
  const LogId last = holder.status().log_last;
  if (gets_snapshot) {
    for (Member* const member : {&torn, &behind}) member->snapshot();
    world.pass(1s);
    REQUIRE(behind.status().log_start.index == last.index);
  }
  world.write({"later"});
  world.network.reconnect(holder.id);
  for (int start = 0; start < (restarts ? 2 : 1); ++start) {
    if (restarts) {
      holder.crash();
      world.create_and_start(holder);
    }
    REQUIRE(world.run_until([&] { return holder.status().failure.has_value(); }));
    CHECK(mentions(holder.status().failure->reason, restarts ? "knows to be committed" : "committed"));
    CHECK(holder.status().log_last == last);
  }
}

TEST_CASE("a node stores its commit index under steady load, and also if it may sleep") {
  const Duration sleep_interval = GENERATE(Duration{}, Duration(2s));
  CAPTURE(sleep_interval);
  NodeWorld world(3, [sleep_interval](base::NodeSettings& options) {
    options.commit_store_delay = 1s;
    options.sleep_interval = sleep_interval;
  });
  world.create_and_start_all();
  Member& leader = world.elect();
  const auto write_for = [&](Duration time) {
    for (Duration passed{}; passed < time; passed += 50ms) {
      leader.propose("busy");
      world.pass(50ms);
    }
  };
  write_for(5s);
  const LogIndex committed = leader.status().commit;
  write_for(std::max<Duration>(1s, sleep_interval) + 200ms);
  for (std::uint64_t id = 1; id <= 3; ++id) {
    world[id].crash();
    const auto stored = memory_storage(world[id].disk)->open().value();
    CHECK(protocol::decode_metadata(stored.value().memo).value().commit.index >= committed);
  }
}

TEST_CASE("a node reports no loss when a snapshot replaces its short log, also after a repair") {
  WalWorld world(3, [](NodeOptions& options) {
    options.core.trailing_entries = options.core.trailing_entries_for_followers_max = 0;
  });
  Member& follower = world.follower_of(world.start());
  world.write({"first", "second", "third"});
  world.restart(follower);
  world.pass(1s);
  world.flip(follower, ".wal", "second");
  REQUIRE(world.run_until([&] { return follower.node->metrics().repairs == 1; }, 60s));
  world.network.disconnect(follower.id);
  world.write({"fourth", "fifth"});
  world.elect().snapshot();
  world.pass(5s);
  world.network.reconnect(follower.id);
  REQUIRE(world.all_reach({"first", "second", "third", "fourth", "fifth"}));
  REQUIRE(follower.node->metrics().snapshots_installed == 1);
  CHECK(follower.node->metrics().possible_losses == 0);
  CHECK(follower.logger->count("never committed") == 0);
}

}  // namespace libraft::test::patience
