// The folder of a host, with real threads, files and sockets.
#include <libraft/start_node.hpp>

#include "support/catch.hpp"
#include "support/host_cluster.hpp"

#include <filesystem>
#include <fstream>
#include <sstream>

namespace libraft::test::hosts {
namespace {

std::size_t position_of(const std::string& text, const std::string& path) {
  std::ostringstream contents;
  contents << std::ifstream(path, std::ios::binary).rdbuf();
  return contents.str().find(text);
}

/// Changes the first occurrence of `text` in a file.
void damage_text(const std::string& path, const std::string& text) {
  std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
  const std::size_t at = position_of(text, path);
  REQUIRE(at != std::string::npos);
  REQUIRE(file.seekp(static_cast<std::streamoff>(at)).put('#').flush());
}

}  // namespace

TEST_CASE_METHOD(HostCluster, "hosts that all start with a damaged log repair their groups") {
  const auto start_hosts = [this] {
    for (const Peer& peer : peers) {
      HostSetup setup = setup_of(peer.id.value);
      setup.adjust_log = [](SharedLogOptions& options) { options.segment_bytes = 2u << 20; };
      start(std::move(setup));
    }
  };
  const auto segment_of = [this](int id) { return folder / (std::to_string(id) + "/log/0000000000000001.wal"); };
  start_hosts();
  create_on_all(range(1, 12));
  for (std::uint64_t group = 1; group <= 12; ++group) {
    SubmitOptions options;
    options.timeout = std::chrono::seconds(60);
    REQUIRE(running[1]->group({group})->submit(Bytes("for " + std::to_string(group) + "."), options));
  }
  for (const int id : {2, 3}) {
    for (const char* const text : {"for 2.", "for 3."}) {
      REQUIRE(comes_true([&] { return position_of(text, segment_of(id)) != std::string::npos; }));
    }
  }
  running = {};

  REQUIRE(std::filesystem::remove(segment_of(1)));
  damage_text(segment_of(2), "for 2.");
  damage_text(segment_of(3), "for 3.");
  start_hosts();
  CHECK(lines->has("Of 12 groups, 12 must repair entries"));
  for (std::uint64_t group = 1; group <= 12; ++group) CHECK(count_up(*running[1], group) == "2");
  CHECK(comes_true([&] { return !std::filesystem::exists(segment_of(2)) && !std::filesystem::exists(segment_of(3)); }));
}

TEST_CASE_METHOD(HostCluster, "a host that starts with a damaged placement joins the one that was recovered from it") {
  start_all();
  REQUIRE(!running[3]->placement().create_groups({{1}}));
  REQUIRE(comes_true([&] { return !running[1]->groups().empty(); }));
  REQUIRE(count_up(*running[1], 1) == "1");
  running = {};
  const std::string segment = folder / "3/placement/0000000000000001.wal";
  damage_text(segment, peers.front().address);  // in the header, which the node can rebuild alone
  damage_text(segment, peers.front().address);  // in the first entry

  Placement& placement = start(setup_of(1)).placement();
  REQUIRE(placement.recover(placement.plan_recovery().value()));
  GroupHost& host = start(setup_of(3));
  REQUIRE(comes_true([&] { return lines->has("needs an intact copy of entry 1 "); }));
  REQUIRE(comes_true([&] { return lines->has("a recovery has replaced it by the placement of host 1"); }));
  CHECK(!placement.add_host(peers.back()));
  ReadOptions options;
  options.timeout = std::chrono::seconds(60);
  CHECK(host.query({1}, "", options).value().reply.view() == "1");
}

TEST_CASE_METHOD(HostCluster, "a single node refuses the folder of a host") {
  const HostSetup setup = setup_alone();
  start(setup);
  running = {};
  const StartedNode started =
      start_node({.id = setup.id, .folder = setup.folder, .members = setup.members}, std::make_unique<Counter>());
  CHECK(started.error() == errc::invalid_options);
  CHECK_THAT(started.reason(), contains_text(setup.folder + " has the data of a host"));
  CHECK(!std::filesystem::exists(setup.folder + "/lock"));
}

}  // namespace libraft::test::hosts
