// Nodes with a durable state open their storage lazily, and find the damage of the rest later.
#include "storage/shared/shared_log.hpp"
#include "support/counted_reads.hpp"
#include "support/forwarding_storage.hpp"
#include "support/stored_list.hpp"
#include "wal_world.hpp"

#include <libraft/storage/shared_log.hpp>

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace libraft::test::lazy_start {
namespace {

using ListKind = StoredList::Kind;
enum class LogKind { wal, shared };

/// Outlives the nodes.
struct LazyPlaces {
  struct Place {
    testkit::FaultFileSystem files;
    std::unique_ptr<CountedReads> reads;  ///< of the storage
    StoredList* machine = nullptr;
  };
  std::map<NodeId, Place> places;
};

class LazyWorld : private LazyPlaces, public WalWorld {
 public:
  LazyWorld(std::uint64_t voters, LogKind log, ListKind kind,
            const std::function<void(base::NodeSettings&)>& adjust = {})
      : WalWorld(voters, [&](base::NodeSettings& options) {
          options.scrub_pause = 1h;
          if (adjust) adjust(options);
        }) {
    for (std::uint64_t id = 1; id <= voters; ++id) {
      Member& member = (*this)[id];
      Place& place = places[member.id];
      place.reads = std::make_unique<CountedReads>(disk(member));
      member.make_machine = [&place, kind] {
        auto machine = std::make_unique<StoredList>(place.files, kind);
        place.machine = machine.get();
        return machine;
      };
      member.wrap_storage = [files = place.reads.get(), log](const std::unique_ptr<Storage>&) {
        if (log == LogKind::wal) return wal_storage("/data", {.files = files, .segment_bytes = 16u << 10});
        const auto all =
            storage::shared::hosted_log("/data", {.files = files, .segment_bytes = 16u << 10}, {.has_thread = false});
        static_cast<void>(all->open());  // the storage reports an error
        return all->storage(GroupId{});
      };
    }
  }

  Place& of(const Member& member) { return places.at(member.id); }
  /// Commits commands of 2000 bytes, such as "<17>...".
  void fill(int count) {
    for (int i = 0; i < count; ++i) {
      const auto done = elect().propose("<" + std::to_string(++commands_) + ">" + std::string(2000, 'x'));
      REQUIRE(run_until([&] { return done->calls == 1; }));
      REQUIRE(done->is_done());
    }
    pass(300ms);
  }
  /// Makes the states durable. The logs keep their entries.
  void settle() {
    take_snapshots();
    for (auto& [id, place] : places) {
      if ((*this)[id.value].node) REQUIRE_FALSE(place.machine->store());
    }
  }
  bool is_level(const Member& member) {
    return run_until([&] {
      const Member* const first = leader();
      return first != nullptr && member.status().repair.empty() && member.status().applied == first->status().applied &&
             of(member).machine->state() == of(*first).machine->state();
    });
  }

 private:
  int commands_ = 0;
};

}  // namespace

TEST_CASE("a restart with a durable state reads little more than the log that it must apply") {
  LazyWorld world(1, GENERATE(LogKind::wal, LogKind::shared), GENERATE(ListKind::streamed, ListKind::copied));
  Member& node = world.start();
  world.fill(150);
  world.settle();
  world.fill(3);
  const std::string state = world.of(node).machine->state();
  node.crash();
  world.of(node).reads->take();
  world.restart(node);
  REQUIRE(node.status().state == NodeState::running);
  CHECK(world.of(node).reads->take() < 160'000);  // of more than 600 000
  CHECK(world.is_level(node));
  CHECK(world.of(node).machine->state() == state);
}

TEST_CASE("a node without a scrub or without a durable index verifies its log at the start") {
  LazyWorld world(3, GENERATE(LogKind::wal, LogKind::shared), ListKind::streamed);
  Member& node = world.follower_of(world.start());
  world.fill(30);
  world.settle();
  node.crash();
  world.flip(node, ".wal", "<3>");
  if (GENERATE(true, false)) {
    node.options.scrub_bytes_per_second = 0;
  } else {
    node.make_machine = {};
  }
  world.restart(node);
  CHECK(node.node->metrics().damage_found == 1);
}

TEST_CASE("a node repairs the damage that its lazy start has skipped even if it sleeps") {
  const bool sleeps = GENERATE(false, true);
  LazyWorld world(3, GENERATE(LogKind::wal, LogKind::shared), ListKind::streamed, [&](NodeOptions& options) {
    options.scrub_bytes_per_second = 22'000;
    if (!sleeps) return;
    options.sleep_interval = 60s;
    options.core.election_timeout = 2s;
  });
  Member& node = world.follower_of(world.start());
  world.fill(70);
  world.settle();
  node.crash();
  world.flip(node, ".wal", "<58>");
  world.restart(node);
  CHECK(node.node->metrics().damage_found == 0);
  world.pass(10s);
  CHECK(node.status().is_asleep == sleeps);
  REQUIRE(world.run_until([&] { return node.logger->count("the record is damaged") > 0; }, 15s));
  world.fill(10);  // a shared log without a thread empties its files only in the turns of writes
  REQUIRE(world.run_until([&] { return node.node->metrics().repairs == 1; }));
  CHECK(world.is_level(node));
  node.options.scrub_bytes_per_second = 0;
  world.restart(node);
  CHECK(node.node->metrics().damage_found == 0);
}

TEST_CASE("the scrub after a lazy start pauses after a failed read, but not after damage of other groups") {
  struct FailingScrub final : ForwardingStorage {
    using ForwardingStorage::ForwardingStorage;
    [[nodiscard]] bool can_salvage() const override { return true; }
    Result<Scrubbed> scrub(std::size_t) override {
      if (++*steps <= 3) return std::make_error_code(error);
      return Scrubbed{1, true};
    }
    std::errc error{};
    int* steps = nullptr;
  };
  const std::errc error = GENERATE(std::errc::bad_message, std::errc::io_error);
  int steps = 0;
  LazyWorld world(1, LogKind::wal, ListKind::streamed);
  Member& node = world.start();
  world.fill(1);
  world.settle();
  node.wrap_storage = [&, plain = node.wrap_storage](std::unique_ptr<Storage> below) {
    auto storage = std::make_unique<FailingScrub>(plain(std::move(below)));
    storage->error = error;
    storage->steps = &steps;
    return storage;
  };
  world.restart(node);
  world.pass(5s);
  CHECK(steps == (error == std::errc::bad_message ? 4 : 1));
  world.pass(1min);
  CHECK(steps == 4);
  CHECK(node.status().state == NodeState::running);
}

TEST_CASE("a leader sends a lagging follower the entries that its lazy start has skipped") {
  LazyWorld world(3, GENERATE(LogKind::wal, LogKind::shared), ListKind::streamed,
                  [](NodeOptions& options) { options.scrub_bytes_per_second = 1; });
  Member& first = world.start();
  Member& lagging = world.follower_of(first);
  lagging.crash();
  world.fill(40);
  world.settle();
  world.stop_all();
  const bool is_damaged = GENERATE(false, true);
  if (is_damaged) world.flip(first, ".wal", "<20>");
  world.restart(first);
  world.restart(lagging);
  if (is_damaged) {
    REQUIRE(world.run_until([&] { return first.node->metrics().damage_found == 1; }));
    world.restart(world[6 - first.id.value - lagging.id.value]);
  }
  CHECK(world.is_level(lagging));
  CHECK(world.is_level(first));
  if (!is_damaged) CHECK(lagging.node->metrics().snapshots_installed == 0);
}

TEST_CASE("a lazy start trusts a stored state only if a checksum covers its sessions") {
  LazyWorld world(3, LogKind::wal, GENERATE(ListKind::streamed, ListKind::copied));
  Member& node = world.follower_of(world.start());
  world.elect().submit("with a session");
  world.fill(2);
  world.settle();
  node.crash();
  const std::string bytes = *world.disk(node).contents("/data/snapshot");
  const std::size_t magic = bytes.rfind("raft");
  REQUIRE(magic != std::string::npos);
  world.disk(node).overwrite("/data/snapshot", magic, "#");
  world.restart(node);
  CHECK(node.node->metrics().damage_found == 1);
  CHECK(world.is_level(node));
}

TEST_CASE("a lazy start does not read the state in a snapshot without sessions") {
  LazyWorld world(3, GENERATE(LogKind::wal, LogKind::shared), ListKind::copied);
  Member& node = world.follower_of(world.start());
  world.fill(2);
  world.settle();
  node.crash();
  world.flip(node, "snapshot", "<2>");
  world.restart(node);
  CHECK(node.node->metrics().damage_found == 0);
  CHECK(world.run_until([&] { return node.node->metrics().repairs == 1; }));
  CHECK(world.is_level(node));
}

TEST_CASE("a durable index adds no byte to a snapshot, and a lazy start verifies an unknown one only once") {
  LazyWorld world(1, LogKind::wal, ListKind::copied);
  Member& node = world.start();
  const std::uint64_t speed = std::exchange(node.options.scrub_bytes_per_second, 0);
  world.restart(node);  // not lazily, so the memo does not name the next snapshot
  world.fill(100);
  world.settle();
  node.options.scrub_bytes_per_second = speed;
  std::vector<std::uint64_t> bytes_read;
  for (int start = 0; start < 2; ++start) {
    world.stop_all();
    world.of(node).reads->take();
    world.restart(node);
    bytes_read.push_back(world.of(node).reads->take());
    world.pass(1s);
  }
  CHECK(bytes_read[0] > 200'000);
  CHECK(bytes_read[1] < 80'000);
  world.fill(1);
  world.settle();
  CHECK(world.disk(node).contents("/data/snapshot")->find("raft-s1") == std::string::npos);
}

}  // namespace libraft::test::lazy_start
