// The versions of a cluster whose nodes are upgraded one after the other.
#include "node_world.hpp"
#include "support/catch.hpp"
#include "support/forwarding_storage.hpp"

#include <libraft/storage/recover_cluster.hpp>

#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace libraft::test {
namespace {

/// A transport that declares a version below the floor.
class OldTransport final : public Transport {
 public:
  explicit OldTransport(std::unique_ptr<Transport> below) : below_(std::move(below)) {}
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return 8; }
  [[nodiscard]] TransportLimits limits() const override { return below_->limits(); }
  std::error_code start(const Identity& self, MessageSink& sink) override { return below_->start(self, sink); }
  void set_peers(std::span<const Peer> peers) override { below_->set_peers(peers); }
  void send(std::span<Message> messages) override { below_->send(messages); }
  void stop() noexcept override { below_->stop(); }

 private:
  std::unique_ptr<Transport> below_;
};

template <std::uint32_t kVersion>
struct DeclaringStorage final : ForwardingStorage {
  using ForwardingStorage::ForwardingStorage;
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return kVersion; }
};

void restart(NodeWorld& world, Member& member) {
  member.crash();
  world.create_and_start(member);
  world.pass(5s);
}

void write(NodeWorld& world, const std::string& command) {
  const auto done = world.elect().propose(command);
  REQUIRE(world.run_until([&] { return done->is_done(); }));
}

void take_snapshot(NodeWorld& world, Member& member) {
  const auto saved = member.snapshot();
  REQUIRE(world.run_until([&] { return saved->is_done(); }));
}

std::string reason_of(const Member& member) {
  const Failure failure = member.status().failure.value_or(Failure{});
  CHECK(failure.error == errc::unsupported_version);
  return failure.reason;
}

}  // namespace

TEST_CASE("one member holds both versions back, and they rise when it ends its hold") {
  NodeWorld world(3, [](NodeOptions& options) { options.state_machine_version = 4; });
  world[2].options.hold_versions = true;
  world.create_and_start_all();
  write(world, "a");
  world.pass(5s);
  for (const std::uint64_t id : {1u, 2u, 3u}) CHECK(world[id].status().versions == Versions{9, 0});
  CHECK(world[2].status().version_hold == "its settings say so");
  world[2].options.hold_versions = false;
  restart(world, world[2]);
  for (const std::uint64_t id : {1u, 2u, 3u}) CHECK(world[id].status().versions == Versions{kNewestClusterVersion, 4});
  for (const PeerProgress& follower : world.elect().status().progress) {
    CHECK(follower.versions == MemberVersions{{kNewestClusterVersion, 4}, kNewestClusterVersion});
  }
}

TEST_CASE("a transport or storage that declares a version below the floor is refused at the start") {
  const std::string part = GENERATE("transport", "storage");
  NodeWorld world(3);
  world.bootstrap_with_majority();
  if (part == "transport") {
    world[1].wrap_transport = [](auto below) { return std::make_unique<OldTransport>(std::move(below)); };
  } else {
    world[1].wrap_storage = [](auto below) { return std::make_unique<DeclaringStorage<8>>(std::move(below)); };
  }
  world.create_and_start_all();
  CHECK(reason_of(world[1]).contains("its " + part + " declares only version 8"));
  write(world, "a");
  CHECK(world[1].machine->commands.empty());
}

TEST_CASE("a cluster rises as far as its oldest member allows, and further once that is upgraded") {
  NodeWorld world(3);
  world[2].wrap_storage = [](auto below) { return std::make_unique<DeclaringStorage<9>>(std::move(below)); };
  world.create_and_start_all();
  write(world, "a");
  world.pass(5s);
  for (const std::uint64_t id : {1u, 2u, 3u}) CHECK(world[id].status().versions == Versions{9, 0});
  CHECK(world[2].logger->count("back, because its storage declares only version 9") == 1);
  world[2].wrap_storage = nullptr;
  restart(world, world[2]);
  for (const std::uint64_t id : {1u, 2u, 3u}) CHECK(world[id].status().versions == Versions{kNewestClusterVersion, 0});
}

TEST_CASE("each state machine learns a new version at the same index, and a snapshot keeps it") {
  NodeWorld world(3);
  world.create_and_start_all();
  for (const std::uint64_t id : {1u, 2u, 3u}) {
    write(world, "before");
    CHECK(world.elect().status().versions == Versions{kNewestClusterVersion, 0});
    world[id].options.state_machine_version = id == 2 ? 2 : 1;
    restart(world, world[id]);
  }
  const LogIndex index = world[1].status().configuration_at.index;
  write(world, "after");
  restart(world, world[1]);  // applies the whole log at once
  for (const std::uint64_t id : {1u, 2u, 3u}) CHECK(world[id].machine->versions.at(1) == index);

  take_snapshot(world, world[1]);
  restart(world, world[1]);
  write(world, "last");
  world.pass(1s);
  CHECK(world[1].machine->versions.size() == 1);
  CHECK(world[1].machine->versions.contains(1));
}

TEST_CASE("a node whose state machine is too old fails with both versions, and never becomes a voter") {
  const bool has_snapshot = GENERATE(false, true);
  NodeWorld world(3, [](NodeOptions& options) {
    options.state_machine_version = 2;
    options.core.trailing_entries = 0;
  });
  world.create_and_start_all();
  write(world, "a");
  Member& leader = world.elect();
  if (has_snapshot) take_snapshot(world, leader);
  Member& newcomer = world.start_newcomer(4);
  newcomer.options.state_machine_version = 1;
  restart(world, newcomer);
  const auto changed = leader.change({1, 2, 3, 4});
  world.pass(5s);
  const std::string both = "supports only state machine version 1, and the cluster has state machine version 2";
  CHECK(reason_of(newcomer) == "this node is too old: it " + both + ". Upgrade it, and keep its data");
  CHECK(newcomer.machine->commands.empty());
  CHECK(leader.logger->count("node 4 is refused: it " + both) == 1);
  CHECK(leader.status().configuration.voters.size() == 3);

  restart(world, newcomer);
  CHECK(reason_of(newcomer).find(both) != std::string::npos);
  newcomer.options.state_machine_version = 2;
  restart(world, newcomer);
  CHECK(changed->is_done());
  CHECK(newcomer.machine->commands == std::vector<std::string>{"a"});
}

TEST_CASE("a recovered cluster applies each command in the version that it had before") {
  NodeWorld world(1);
  Member& node = world[1];
  world.create_and_start_all();
  write(world, "a");
  node.options.state_machine_version = 1;
  restart(world, node);
  write(world, "b");
  const LogIndex index = node.machine->versions.at(1);
  node.crash();
  const auto fresh = std::make_shared<MemoryDisk>();
  REQUIRE_FALSE(recover_cluster(*memory_storage(node.disk), *memory_storage(fresh), {{8}, {999}, ""}));
  node.disk = fresh;
  node.options.cluster = {8};
  restart(world, node);
  CHECK(node.machine->commands == std::vector<std::string>{"a", "b"});
  CHECK(node.machine->versions.at(1) == index);
}

TEST_CASE("a follower whose state machine throws fails in time, even if its disk does not answer") {
  NodeWorld world(3);
  world.create_and_start_all();
  write(world, "a");
  Member& follower = world.follower_of(world.elect());
  world.pass(1s);
  follower.machine->throws_on_apply = true;
  follower.runtime->block(Lane::storage, true);
  write(world, "b");
  write(world, "c");
  world.pass(1s);
  CHECK(follower.status().failure.value_or(Failure{}).error == errc::state_machine_failed);
}

}  // namespace libraft::test
