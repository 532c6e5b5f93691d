// Nodes that need space before they can run: at their start, in a repair, and after a recovery.
#include "storage/forwarding_storage.hpp"
#include "storage/shared/shared_log.hpp"
#include "support/catch.hpp"
#include "support/stored_list.hpp"
#include "wal_world.hpp"

#include <libraft/storage/recover_cluster.hpp>
#include <libraft/storage/shared_log.hpp>

#include <memory>
#include <optional>
#include <string>

namespace libraft::test::full_start {
namespace {

constexpr std::uint64_t kUnlimited = testkit::FaultFileSystem::kUnlimited;

/// Returns a command whose repair does not fit into the space that a log has reserved.
std::string beyond_a_segment(const std::string& text) {
  return text + std::string(32u << 10, '.');
}

/// Each node has a wal_storage, or a shared log of its own.
struct World : WalWorld {
  World(std::uint64_t voters, bool is_shared, const std::function<void(base::NodeSettings&)>& adjust = {})
      : WalWorld(voters, adjust) {
    for (std::uint64_t id = 1; id <= voters && is_shared; ++id) {
      (*this)[id].wrap_storage = [files = &disk((*this)[id])](const std::unique_ptr<Storage>&) {
        const auto log = storage::shared::hosted_log(
            "/data", {.files = files, .segment_bytes = 4096, .memo_keeps_suspicion = true}, {.has_thread = false});
        REQUIRE_FALSE(log->open());
        return log->storage(GroupId{});
      };
    }
  }

  /// Checks that the node says why it waits, and that it says so once.
  void require_wait(Member& member) {
    pass(10s);
    const Status status = member.status();
    CAPTURE(member.logger->lines);
    CHECK(status.failure.value_or(Failure()).reason.empty());
    REQUIRE(status.impairment == Impairment::no_space);
    CHECK(member.logger->count("the disk is full") == 1);
    CHECK_FALSE(status.leader);
  }
  /// Makes room in small steps, so that each write of the node finds the disk full in turn.
  void make_room(Member& member, std::uint64_t step_bytes = 1024) {
    const std::uint64_t used = disk(member).bytes_used();
    for (std::uint64_t steps = 1; steps <= 24; ++steps) {
      disk(member).set_bytes_max(used + steps * step_bytes);
      pass(member.options.no_space_retry_interval + member.options.core.election_timeout);
      REQUIRE(member.status().failure.value_or(Failure()).reason.empty());
    }
    disk(member).set_bytes_max(kUnlimited);
  }
  void require_stop(Member& member) {
    const auto stopped = member.stop();
    run();
    REQUIRE(stopped->is_done());
    CHECK_FALSE(member.status().failure);
  }
};

}  // namespace

TEST_CASE("a node waits for space to format its storage, and sends nothing meanwhile") {
  World world(3, GENERATE(false, true));
  world.bootstrap_with_majority();
  Member& full = world[1];
  world.disk(full).set_full();
  world.start();
  world.write({"first"});
  world.require_wait(full);
  CHECK(full.status().state == NodeState::starting);
  CHECK(full.node->metrics().messages_sent == 0);
  world.make_room(full);
  CHECK(world.all_reach({"first"}));
}

TEST_CASE("a stop or no_space_max ends a start that waits for space") {
  World world(1, GENERATE(false, true), [](NodeOptions& options) { options.no_space_max = 20s; });
  Member& full = world[1];
  world.disk(full).set_full();
  full.create();
  const auto started = full.start();
  world.require_wait(full);
  REQUIRE(started->calls == 0);
  if (GENERATE(false, true)) {
    world.require_stop(full);
    CHECK(started->error == errc::stopped);
  } else {
    world.pass(11s);
    CHECK(started->error == errc::no_space);
    CHECK(full.status().state == NodeState::failed);
  }
}

TEST_CASE("a node that starts with damage waits for space to repair it") {
  World world(3, GENERATE(false, true));
  Member& full = world.follower_of(world.start());
  const std::string second = beyond_a_segment("second");
  world.write({"first", second.c_str(), "third"});
  full.crash();
  world.flip(full, ".wal", "second");
  world.disk(full).set_full();
  world.restart(full);
  world.require_wait(full);
  if (GENERATE(false, true)) {
    world.require_stop(full);
    world.restart(full);
  }
  world.write({"fourth"});
  world.make_room(full);
  CHECK(world.all_reach({"first", second, "third", "fourth"}));
  CHECK(full.node->metrics().damage_found == 1);
  CHECK(full.node->metrics().repairs == 1);
}

TEST_CASE("a node keeps the only intact copy in its state machine until there is space to save it") {
  World world(1, false);
  Member& full = world.start();
  world.write({"first", "second", "third"});
  world.flip(full, ".wal", "second");
  world.disk(full).set_bytes_max(0);
  REQUIRE(world.run_until([&] { return !full.status().repair.empty(); }, 60s));
  world.require_wait(full);
  world.make_room(full);
  CHECK(world.all_reach({"first", "second", "third"}));
  world.restart(full);
  CHECK(world.all_reach({"first", "second", "third"}));
}

TEST_CASE("a node does not format the folder that has lost its data during the wait") {
  World world(3, GENERATE(false, true));
  Member& full = world.follower_of(world.start());
  const std::string second = beyond_a_segment("second");
  world.write({"first", second.c_str(), "third"});
  full.crash();
  world.flip(full, ".wal", "second");
  world.disk(full).set_full();
  world.restart(full);
  world.require_wait(full);
  world.disk(full).erase_all();
  world.disk(full).set_bytes_max(kUnlimited);
  world.pass(10s);
  CHECK(full.status().failure.value_or(Failure()).error == errc::io_error);
}

TEST_CASE("a rolled-back node waits for space to store its new incarnation") {
  struct WithoutRoomForMemos final : storage::TransparentStorage {
    WithoutRoomForMemos(std::unique_ptr<Storage> below, const bool& full)
        : TransparentStorage(std::move(below)), is_full(full) {}
    std::error_code write_memo(std::string_view memo) override {
      return is_full ? make_error_code(errc::no_space) : wrapped().write_memo(memo);
    }
    const bool& is_full;
  };
  bool is_full = true;
  World world(3, false);
  Member& copied = world.follower_of(world.start());
  const Incarnation original = copied.status().identity.incarnation;
  copied.crash();
  const testkit::DiskImage copy = world.disk(copied).image();
  world.restart(copied);
  world.write({"kept"});
  copied.crash();
  world.disk(copied).restore(copy);
  copied.wrap_storage = [&is_full, plain = copied.wrap_storage](std::unique_ptr<Storage> unused) {
    return std::make_unique<WithoutRoomForMemos>(plain(std::move(unused)), is_full);
  };
  world.restart(copied);
  world.require_wait(copied);
  is_full = false;
  CHECK(world.all_reach({"kept"}));
  CHECK(copied.status().identity.incarnation != original);
}

TEST_CASE("the first start of a recovered cluster waits for space, and applies each command once") {
  const auto kind = GENERATE(std::optional<StoredList::Kind>(), std::optional(StoredList::Kind::files));
  testkit::FaultFileSystem state_files;
  World old(1, false);
  World recovered(1, false);
  for (World* const world : {&old, &recovered}) {
    if (kind) (*world)[1].make_machine = [&] { return std::make_unique<StoredList>(state_files, *kind); };
  }
  const auto state_of = [](World& world) {
    const auto answer = world.elect().query("");
    REQUIRE(world.run_until([&] { return answer->is_done(); }));
    return std::string(answer->value.reply.view());
  };
  old.start();
  old.write({"first", "second"});
  const std::string state = state_of(old);
  old.stop_all();
  Member& full = recovered[1];
  REQUIRE_FALSE(recover_cluster(*old[1].wrap_storage({}), *full.wrap_storage({}), {{7}, {77}, "", false}));
  recovered.disk(full).set_bytes_max(0);
  recovered.restart(full);
  recovered.require_wait(full);
  recovered.make_room(full, 64);
  CHECK(state_of(recovered) == state);
}

}  // namespace libraft::test::full_start
