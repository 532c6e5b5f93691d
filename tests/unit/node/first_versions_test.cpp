// The versions with which a cluster begins, and with which a node that starts empty applies its log.
#include "node_world.hpp"
#include "support/catch.hpp"
#include "support/forwarding_storage.hpp"
#include "support/version_recorder.hpp"

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

namespace libraft::test {
namespace {

/// Nodes with state machine version 2. Node 1 wins the first election.
struct Founders : NodeWorld {
  explicit Founders(std::uint64_t count) : NodeWorld(count), size(count) {
    for (std::uint64_t id = 1; id <= size; ++id) {
      Member& member = (*this)[id];
      member.options.state_machine_version = 2;
      member.options.core.trailing_entries = 0;
      if (id != 1) member.options.core.election_timeout = 3s;
      member.make_machine = [] { return std::make_unique<VersionRecorder>(); };
    }
  }

  void start(std::uint64_t id, std::uint32_t release = kNewestClusterVersion) {
    Member& member = (*this)[id];
    member.crash();
    member.setup.release = release;
    create_and_start(member);
    run();
  }
  void submit(const std::string& command) { await(elect().submit(command)); }
  template <class T>
  void await(const Future<T>& outcome) {
    REQUIRE(run_until([&] { return outcome->calls != 0; }));
    REQUIRE(outcome->error == std::error_code{});
  }
  void check_all(const Versions& versions, const std::string& state) {
    pass(5s);
    for (std::uint64_t id = 1; id <= size; ++id) {
      CAPTURE(id);
      const auto answer = (*this)[id].query("");
      await(answer);
      CHECK(answer->value.reply.view() == state);
      CHECK((*this)[id].status().versions == versions);
    }
  }

  const std::uint64_t size;
};

template <std::uint32_t kVersion>
struct StorageOfVersion final : ForwardingStorage {
  using ForwardingStorage::ForwardingStorage;
  [[nodiscard]] std::uint32_t newest_cluster_version() const override { return kVersion; }
};

}  // namespace

TEST_CASE("founders of one release apply their first command in the newest versions") {
  Founders world(GENERATE(1u, 3u, 5u));
  world.create_and_start_all();
  world.await(world.elect().propose("a"));
  world.check_all({kNewestClusterVersion, 2}, "a2");
}

TEST_CASE("founders of different releases begin with the versions that all support, whoever leads or holds") {
  Founders world(GENERATE(3u, 5u));
  const std::uint64_t upgraded = GENERATE(1u, 3u);
  const bool holds = GENERATE(false, true);
  for (std::uint64_t id = 1; id <= world.size; ++id) world[id].options.state_machine_version = id == upgraded ? 2 : 1;
  world[upgraded].options.hold_versions = holds;
  world.create_and_start_all();
  world.submit("a");
  world.check_all({holds ? 9 : kNewestClusterVersion, 1}, "a1");

  for (std::uint64_t id = 1; id <= world.size; ++id) {
    world[id].options.state_machine_version = 2;
    world[id].options.hold_versions = false;
    world.start(id);
    world.pass(10s);
  }
  world.submit("b");
  world.check_all({kNewestClusterVersion, 2}, "a1b2");
}

TEST_CASE("a founder of the previous release limits the first cluster version") {
  Founders world(3);
  for (const std::uint64_t id : {1u, 2u, 3u}) world.start(id, id == 3 ? kOldestClusterVersion : kNewestClusterVersion);
  world.await(world.elect().propose("a"));
  world.check_all({kOldestClusterVersion, 2}, "a2");
}

TEST_CASE("a group begins at once with the version that its host knows, although a founder is silent") {
  Founders world(3);
  for (const std::uint64_t id : {1u, 2u}) {
    world[id].options.state_machine_version = 0;
    world[id].setup.provenance = {.known_cluster_version = kNewestClusterVersion, .bootstraps_with_majority = true};
    world.create_and_start(world[id]);
  }
  CHECK(world.elect().status().configuration.versions == Versions{kNewestClusterVersion, 0});
}

TEST_CASE("the storage of a founder limits the first cluster version") {
  Founders world(3);
  world[GENERATE(1u, 2u)].wrap_storage = [](auto below) {
    return std::make_unique<StorageOfVersion<9>>(std::move(below));
  };
  world.create_and_start_all();
  world.submit("a");
  world.check_all({9, 2}, "a2");
}

TEST_CASE("a cluster that is founded under a hold serves, and each node can go back") {
  Founders world(3);
  world[GENERATE(1u, 2u)].options.hold_versions = true;
  world.create_and_start_all();
  world.submit("a");
  for (const std::uint64_t id : {1u, 2u, 3u}) {
    world[id].options.state_machine_version = 1;
    world.start(id, 9);
  }
  world.check_all({9, 0}, "a0");
}

TEST_CASE("a placed group serves without a founder, and that one can come late with an older release") {
  Founders world(GENERATE(3u, 5u));
  world.bootstrap_with_majority();
  for (std::uint64_t id = 1; id < world.size; ++id) world.start(id);
  world.await(world.elect().propose("a"));
  world.submit("b");
  CHECK(world[1].status().versions == Versions{9, 0});
  world[world.size].options.state_machine_version = 1;
  world.start(world.size, 9);
  world.pass(5s);
  world.submit("c");
  world.check_all({9, 1}, "a0b0c1");
}

TEST_CASE("the successor of a leader that dies before its first entry founds the cluster") {
  Founders world(5);
  world.bootstrap_with_majority();
  for (const std::uint64_t id : {1u, 2u, 3u, 4u}) world.start(id);
  REQUIRE(world.elect().status().log_last == LogId{});
  world[1].crash();
  world.submit("a");
  CHECK(world.elect().status().versions == Versions{9, 0});
}

TEST_CASE("a proposal that cannot wait for the first entry is certainly not done") {
  Founders world(3);
  world.bootstrap_with_majority();
  for (const std::uint64_t id : {1u, 2u}) world.start(id);
  ProposeOptions hurried;
  hurried.timeout = 20ms;
  const auto refused = world.elect().propose("a", hurried);
  REQUIRE(world.run_until([&] { return refused->calls != 0; }));
  CHECK(refused->error == errc::overloaded);
  world.await(world[1].propose("b"));
  world.start(3);
  world.check_all({kNewestClusterVersion, 2}, "b0");
}

TEST_CASE("a node that has lost its disk applies each command in the version of the log") {
  Founders world(GENERATE(3u, 5u));
  const bool has_snapshot = GENERATE(false, true);
  const bool is_formatted_by_earlier_release = GENERATE(false, true);
  for (std::uint64_t id = 1; id <= world.size; ++id) world[id].options.state_machine_version = 1;
  world.create_and_start_all();
  world.submit("a");
  if (has_snapshot) world.await(world[1].snapshot());
  world.submit("b");
  for (std::uint64_t id = 1; id <= world.size; ++id) {
    world[id].options.state_machine_version = 2;
    world.start(id);
    world.pass(10s);
  }
  world.submit("c");

  Member& lost = world.follower_of(world.elect());
  lost.crash();
  lost.lose_disk();
  if (is_formatted_by_earlier_release) {
    Configuration genesis = *lost.options.bootstrap;
    genesis.versions = {6, 2};
    const auto storage = memory_storage(lost.disk);
    REQUIRE(storage->open());
    REQUIRE_FALSE(storage->format({lost.options.cluster, lost.options.group, lost.id, {999}}, genesis));
  }
  world.start(lost.id.value);
  world.pass(10s);
  world.check_all({kNewestClusterVersion, 2}, "a1b1c2");
}

}  // namespace libraft::test
