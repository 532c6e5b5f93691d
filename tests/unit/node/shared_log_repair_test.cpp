// Whole nodes on a shared log, which repair their group from their peers and from their own state.
#include "storage/shared/shared_log.hpp"
#include "support/forwarding_storage.hpp"
#include "wal_world.hpp"

#include <libraft/storage/shared_log.hpp>

namespace libraft::test::shared_log_nodes {
namespace {

/// Each node has a log of its own, which ends with its storage.
void use_shared_logs(WalWorld& world, std::uint64_t segment_bytes = 4096) {
  for (std::uint64_t id = 1; id <= 3; ++id) {
    world[id].wrap_storage = [files = &world.disk(world[id]), segment_bytes](const std::unique_ptr<Storage>&) {
      const auto log = storage::shared::hosted_log(
          "/data", {.files = files, .segment_bytes = segment_bytes, .memo_keeps_suspicion = true},
          {.has_thread = false});
      static_cast<void>(log->open());  // the storage reports an error
      return log->storage(GroupId{});
    };
  }
}

void compact_all(NodeOptions& options) {
  options.core.trailing_entries = options.core.trailing_entries_for_followers_max = 0;
}

/// Cuts the power, so that the log writes no last mark.
void cut_power(WalWorld& world, Member& member) {
  world.disk(member).power_off();
  member.crash();
  world.disk(member).crash(0);
}

/// Leaves a torn write that has destroyed nothing.
void tear(WalWorld& world, Member& member) {
  member.crash();
  testkit::FaultFileSystem& disk = world.disk(member);
  std::string last;
  for (const std::string& path : disk.paths()) {
    if (path.ends_with(".wal")) last = path;
  }
  constexpr std::size_t kTypeAt = 20;
  constexpr char kEndMarker = 69;
  const std::string contents = disk.contents(last).value_or("");
  std::size_t end = 0;
  while (contents.at(end + kTypeAt) != kEndMarker) end += 4096;
  REQUIRE(disk.overwrite(last, end, "torn"));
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

TEST_CASE("a node does not fail if its shared log finds damage between the opening and the first memo") {
  struct FindsDamage final : ForwardingStorage {
    using ForwardingStorage::ForwardingStorage;
    std::error_code write_memo(std::string_view) override {
      return std::exchange(has_reported, true) ? std::error_code{} : make_error_code(errc::corrupt_data);
    }
    [[nodiscard]] bool can_salvage() const noexcept override { return true; }
    [[nodiscard]] std::uint32_t newest_cluster_version() const override { return kNewestClusterVersion; }
    bool has_reported = false;
  };
  WalWorld world(3);
  Member& member = world.follower_of(world.start());
  member.wrap_storage = [sound = member.wrap_storage](std::unique_ptr<Storage> unused) {
    return std::make_unique<FindsDamage>(sound(std::move(unused)));
  };
  world.restart(member);
  CHECK(member.status().state == NodeState::running);
}

TEST_CASE("nodes that all start with damage at different places of their shared logs lose nothing") {
  WalWorld world(3);
  use_shared_logs(world, 1u << 20);  // the cleaner would copy the entries of a full segment into one record
  world.start();
  world.write({"first", "second", "third", "fourth"});
  const Term term = world[1].status().term;
  if (GENERATE(false, true)) {
    for (std::uint64_t id = 1; id <= 3; ++id) cut_power(world, world[id]);
  }
  world.stop_all();
  world.flip(world[1], ".wal", "first");
  world.flip(world[2], ".wal", "second");
  world.flip(world[3], ".wal", "third");
  world.create_and_start_all();
  CHECK(world.all_reach({"first", "second", "third", "fourth"}));
  CHECK(world[1].status().term > term);
  world.write({"fifth"});
  world.pass(2s);
  world.stop_all();
  for (std::uint64_t id = 1; id <= 3; ++id) {
    std::string reason;
    CHECK(!inspect_shared_log(world.disk(world[id]), "/data", reason).value().is_damaged);
  }
  world.create_and_start_all();
  CHECK(world.all_reach({"first", "second", "third", "fourth", "fifth"}));
}

TEST_CASE("a majority that has lost all segments of its shared logs founds no second group") {
  WalWorld world(3);
  use_shared_logs(world);
  world.start();
  world.write({"first", "second"});
  world.stop_all();
  for (const std::uint64_t id : {1u, 2u}) {
    for (const std::string& path : world.disk(world[id]).paths()) {
      if (path.ends_with(".wal")) world.disk(world[id]).erase(path);
    }
    world.create_and_start(world[id]);
  }
  world.pass(35s);
  CHECK(world.leader() == nullptr);
  CHECK(mentions(world[1].status().repair, "entry 1"));
  world.create_and_start(world[3]);
  CHECK(world.all_reach({"first", "second"}));
}

TEST_CASE("an idle group on a shared log stops suspecting a torn write once it is checked") {
  WalWorld world(3);
  use_shared_logs(world);
  Member& torn = world.follower_of(world.start());
  world.write({"first"});
  tear(world, torn);
  const auto sound = torn.wrap_storage;
  SECTION("if the start stores its memo") {}
  SECTION("if only a later memo finds space") {
    struct FullAtFirst final : ForwardingStorage {
      using ForwardingStorage::ForwardingStorage;
      std::error_code write_memo(std::string_view memo) override {
        return ++memos == 1 ? make_error_code(errc::no_space) : wrapped().write_memo(memo);
      }
      [[nodiscard]] std::uint32_t newest_cluster_version() const override { return kNewestClusterVersion; }
      int memos = 0;
    };
    torn.wrap_storage = [sound](std::unique_ptr<Storage> unused) {
      return std::make_unique<FullAtFirst>(sound(std::move(unused)));
    };
  }
  world.restart(torn);
  world.restart(world[6 - torn.id.value - world.elect().id.value]);  // its greeting changes the memo
  world.pass(10ms);
  REQUIRE(mentions(torn.status().abstention, "torn write"));
  torn.wrap_storage = sound;
  world.restart(torn);
  CHECK(mentions(torn.status().abstention, "torn write"));
  REQUIRE(world.all_reach({"first"}));
  world.pass(100ms);
  world.restart(torn);
  CHECK(torn.status().abstention.empty());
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
