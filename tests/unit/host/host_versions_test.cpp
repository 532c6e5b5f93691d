// The versions at which the groups of hosts begin, also among different releases of a service. With real threads, files
// and sockets.
#include <libraft/group_host.hpp>
#include <libraft/start_node.hpp>

#include "support/catch.hpp"
#include "support/host_cluster.hpp"
#include "support/version_recorder.hpp"

#include <asio/use_future.hpp>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace libraft::test::hosts {
namespace {

std::error_code submit(RaftNode& node, const std::string& command) {
  SubmitOptions options;
  options.timeout = std::chrono::seconds(60);
  return node.submit(Bytes(command), options).error();
}

std::string read(RaftNode& node) {
  std::string text;
  static_cast<void>(comes_true([&] {
    const Result<Applied> answer = node.query("");
    text = answer ? std::string(answer->reply.view()) : answer.error().message();
    return static_cast<bool>(answer);
  }));
  return text;
}

struct MixedReleases : HostCluster {
  void start_release(std::size_t id, std::uint32_t version, bool holds = false) {
    HostSetup setup = setup_of(id);
    setup.make_state_machine = [](GroupId) { return std::make_unique<VersionRecorder>(); };
    setup.adjust = [adjust = setup.adjust, version, holds](NodeOptions& options) {
      adjust(options);
      options.state_machine_version = version;
      options.hold_versions = holds;
    };
    start(std::move(setup));
  }
};

struct FoundingHosts : HostCluster {
  void start_with(std::size_t id, void (*change)(NodeOptions&)) {
    HostSetup setup = setup_of(id);
    setup.adjust = [adjust = setup.adjust, change](NodeOptions& options) {
      adjust(options);
      change(options);
    };
    start(std::move(setup));
  }
  static void hold(NodeOptions& options) { options.hold_versions = true; }

  /// Uses the placement, and waits until each host that runs has learned that all of them have joined.
  void join() {
    REQUIRE_FALSE(running[1]->placement().create_groups({{100}}));
    const auto count = std::ranges::count_if(running, [](const auto& host) { return host != nullptr; });
    for (const auto& host : running) {
      if (!host) continue;
      REQUIRE(comes_true([&] {
        return std::ranges::count(host->placement().status().hosts, true, &PlacedHost::has_joined) == count;
      }));
    }
  }
  /// Returns the versions with which a group takes its first command on the first host.
  [[nodiscard]] Versions first_versions_of(GroupId group) const {
    REQUIRE(routed_count(*running[1], group.value) == "1");
    REQUIRE(count_up(*running[1], group.value) == "2");
    return running[1]->group(group)->status().versions;
  }
};

}  // namespace

TEST_CASE_METHOD(FoundingHosts, "a new group begins at the version of the placement while one of its hosts is down") {
  for (const std::size_t id : {1u, 2u, 3u})
    start_with(id, [](NodeOptions& options) { options.state_machine_version = 4; });
  join();
  running[3].reset();
  REQUIRE_FALSE(running[1]->placement().create_groups({{1}}));
  // Nothing tells which state machine the third host has for this group.
  CHECK(first_versions_of({1}) == Versions{kNewestClusterVersion, 0});
}

TEST_CASE_METHOD(FoundingHosts, "a new group begins at the floor while a host that holds the versions is down") {
  start_all();
  create_on_all({{2}});
  running[3].reset();
  start_with(3, hold);
  join();
  running[3].reset();
  REQUIRE_FALSE(running[1]->placement().create_groups({{1}}));
  CHECK(first_versions_of({1}).cluster == kOldestClusterVersion);
}

TEST_CASE_METHOD(FoundingHosts, "a hold binds a new group also if the hosts have started without groups") {
  for (const std::size_t id : {1u, 2u, 3u}) start_with(id, hold);
  join();
  REQUIRE_FALSE(running[1]->placement().create_groups({{1}}));
  CHECK(first_versions_of({1}).cluster == kOldestClusterVersion);
}

TEST_CASE_METHOD(FoundingHosts, "the version of the placement proves nothing about a host that has yet to join") {
  const std::vector<Peer> all = peers;
  peers.pop_back();
  for (const std::size_t id : {1u, 2u}) {
    HostSetup setup = setup_of(id);
    setup.adjust = [adjust = setup.adjust, all](NodeOptions& options) {
      adjust(options);
      options.bootstrap->voters = all;
    };
    start(std::move(setup));
  }
  join();
  static_cast<void>(running[1]->placement().async_add_host(all.back(), {}, asio::use_future));
  for (const std::size_t id : {1u, 2u})
    REQUIRE(comes_true([&] { return running.at(id)->placement().status().hosts.size() == 3; }));
  create_on_all({{1}});
  peers = all;
  start_with(3, hold);
  REQUIRE_FALSE(running[3]->create({{1}}));
  CHECK(first_versions_of({1}).cluster == kOldestClusterVersion);
}

TEST_CASE_METHOD(FoundingHosts, "a placement waits for its last first host, and names it") {
  for (const std::size_t id : {1u, 2u}) start(setup_of(id));
  REQUIRE(comes_true([&] {
    std::string reason;
    const PlacementOptions brief{.timeout = std::chrono::milliseconds(300)};
    REQUIRE(running[1]->placement().create_groups({{1}}, brief, &reason) == errc::timeout);
    return reason.contains("It waits for node 3.");
  }));
  start(setup_of(3));
  REQUIRE_FALSE(running[1]->placement().create_groups({{1}}, {.timeout = std::chrono::seconds(60)}));
  CHECK(routed_count(*running[1], 1) == "1");
}

TEST_CASE_METHOD(MixedReleases, "groups that are created during an upgrade serve, and their replicas agree") {
  const bool holds = GENERATE(false, true);
  start_release(1, 2, holds);
  start_release(2, 1);
  start_release(3, 1);
  create_on_all(range(1, 3));  // each host leads one
  for (const GroupId group : range(1, 3)) {
    REQUIRE(submit(*running[1]->group(group), "a") == std::error_code{});
    // A host that answers late lets the group begin with version 0.
    const std::string state = read(*running[1]->group(group));
    CHECK((state == "a1" || state == "a0"));
    for (const std::size_t id : {2u, 3u}) CHECK(read(*running[id]->group(group)) == state);
  }
}

TEST_CASE_METHOD(MixedReleases, "the host with the old release can be the last one to create a group") {
  start_release(1, 2);
  start_release(2, 2);
  create_on_all({{1}});
  start_release(3, 1);
  REQUIRE_FALSE(running[3]->create({{1}}));
  REQUIRE(comes_true([&] { return running[3]->group({1})->status().versions == Versions{kNewestClusterVersion, 1}; }));
  REQUIRE(submit(*running[3]->group({1}), "b") == std::error_code{});
  for (const std::size_t id : {1u, 2u, 3u}) CHECK(read(*running[id]->group({1})) == "b1");
}

TEST_CASE_METHOD(HostCluster, "an upgraded node that starts with an empty folder agrees with the others") {
  std::array<std::unique_ptr<RaftNode>, 4> nodes;
  const auto start_release = [&](std::size_t id, std::uint32_t version) {
    nodes.at(id).reset();
    NodeSetup setup{.id = {id}, .folder = folder / std::to_string(id), .members = peers};
    setup.logger = lines;
    setup.adjust = [version](NodeOptions& options) {
      options.core.heartbeat_interval = std::chrono::milliseconds(30);
      options.core.election_timeout = std::chrono::milliseconds(300);
      options.state_machine_version = version;
    };
    nodes.at(id) = start_node(std::move(setup), std::make_unique<VersionRecorder>()).value();
  };
  const auto reaches = [&](std::uint32_t version) {
    return comes_true([&] { return nodes[1]->status().versions.state_machine == version; });
  };
  for (const std::size_t id : {1u, 2u, 3u}) start_release(id, 1);
  REQUIRE(reaches(1));
  REQUIRE(submit(*nodes[1], "a") == std::error_code{});
  for (const std::size_t id : {1u, 2u, 3u}) start_release(id, 2);
  REQUIRE(reaches(2));
  REQUIRE(submit(*nodes[1], "b") == std::error_code{});
  REQUIRE(read(*nodes[2]) == "a1b2");
  nodes[3].reset();
  std::filesystem::remove_all(folder / "3");
  start_release(3, 2);
  CHECK(read(*nodes[3]) == "a1b2");
}

}  // namespace libraft::test::hosts
