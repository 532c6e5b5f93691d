// Nodes and hosts of different releases of a service, with real threads, files and sockets.
#include <libraft/group_host.hpp>
#include <libraft/start_node.hpp>

#include "support/catch.hpp"
#include "support/host_cluster.hpp"
#include "support/version_recorder.hpp"

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <utility>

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

}  // namespace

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
  REQUIRE(submit(*running[1]->group({1}), "a") == std::error_code{});
  start_release(3, 1);
  REQUIRE_FALSE(running[3]->create({{1}}));
  REQUIRE(comes_true([&] { return running[3]->group({1})->status().versions == Versions{kNewestClusterVersion, 1}; }));
  REQUIRE(submit(*running[3]->group({1}), "b") == std::error_code{});
  for (const std::size_t id : {1u, 2u, 3u}) CHECK(read(*running[id]->group({1})) == "a0b1");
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
