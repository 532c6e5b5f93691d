// The placement and the routing of hosts, with real threads, files and sockets. `raft_sim --placement` simulates their
// faults.
#include "support/catch.hpp"
#include "support/host_cluster.hpp"

#include <asio/use_future.hpp>

#include <atomic>
#include <filesystem>

namespace libraft::test::hosts {
namespace {

std::string reply_of(const Result<Applied>& done) {
  return done ? std::string(done->reply.view()) : done.error().message();
}

std::string routed_count(const GroupHost& host, std::uint64_t group) {
  SubmitOptions options;
  options.timeout = std::chrono::seconds(60);
  return reply_of(host.submit({group}, Bytes("up"), options));
}

}  // namespace

TEST_CASE_METHOD(HostCluster, "each host serves groups that live on one host, also while one moves") {
  const auto deleted = std::make_shared<std::atomic<std::uint64_t>>();
  for (const Peer& peer : peers) {
    HostSetup setup = setup_of(peer.id.value);
    setup.delete_state = [deleted](GroupId group) { *deleted += group.value; };
    start(std::move(setup));
  }
  Placement& placement = running[2]->placement();
  REQUIRE(!placement.create_groups(range(1, 3), {.replicas = 1}));
  for (std::uint64_t host = 1; host <= 3; ++host) {
    for (std::uint64_t group = 1; group <= 3; ++group)
      CHECK(routed_count(*running[host], group) == std::to_string(host));
    CHECK(running[host]->groups().size() == 1);
  }
  CHECK(running[1]->submit({9}, Bytes("up")).error() == errc::invalid_argument);
  CHECK(running[1]->query({9}, "").error() == errc::unknown_group);
  CHECK(placement.move_replica({{9}, {1}, {2}}) == errc::unknown_group);
  CHECK(running[1]->query({0}, "").error() == errc::invalid_argument);

  const NodeId from = placement.status().groups.at(1).voters.at(0);
  const NodeId to{from.value % 3 + 1};
  auto moved = std::async(std::launch::async, [&] { return placement.move_replica({{2}, from, to}); });
  std::uint64_t count = 3;
  while (moved.wait_for(std::chrono::milliseconds(1)) == std::future_status::timeout) {
    REQUIRE(routed_count(*running[to.value % 3 + 1], 2) == std::to_string(++count));
  }
  CHECK(!moved.get());
  CHECK(reply_of(running[from.value]->query({2}, "")) == std::to_string(count));
  CHECK(comes_true([&] { return *deleted >= 2 && !running[from.value]->group({2}); }));
  CHECK(!lines->has("second cluster"));
  CHECK(!lines->has("delete its data"));
}

TEST_CASE_METHOD(HostCluster, "hosts route the requests of groups that were created by hand, without a placement") {
  for (const Peer& peer : peers) {
    HostSetup setup = setup_of(peer.id.value);
    setup.adjust = [first = peers[0]](NodeOptions& options) { options.bootstrap.emplace().voters = {first}; };
    start(std::move(setup));
  }
  REQUIRE(!running[1]->create({{1}}));
  CHECK(routed_count(*running[3], 1) == "1");
  CHECK(running[3]->async_query({1}, "", asio::use_future).get().reply.view() == "1");
  CHECK(!std::filesystem::exists(folder / "3/placement"));

  REQUIRE(!running[3]->stop());
  CHECK(running[3]->submit({1}, Bytes("up")).error() == errc::stopped);
  CHECK(running[3]->placement().rebalance() == errc::stopped);
}

TEST_CASE_METHOD(HostCluster, "a host reaches the only replica of a group through a third host") {
  asio::ip::tcp::socket refusing(context, {asio::ip::address_v4::loopback(), 0});
  for (const Peer& peer : peers) {
    HostSetup setup = setup_of(peer.id.value);
    setup.adjust = [first = peers[0]](NodeOptions& options) { options.bootstrap.emplace().voters = {first}; };
    if (peer.id == NodeId{3})
      setup.members[0].address = "127.0.0.1:" + std::to_string(refusing.local_endpoint().port());
    start(std::move(setup));
  }
  REQUIRE(!running[1]->create({{1}}));
  CHECK(count_up(*running[1], 1) == "1");
  SubmitOptions options;
  options.timeout = std::chrono::seconds(30);
  REQUIRE(reply_of(running[3]->submit({1}, Bytes("up"), options)) == "2");
  CHECK(reply_of(running[3]->query({1}, "")) == "2");
}

TEST_CASE_METHOD(HostCluster, "the placement follows changes that are made by hand") {
  start_all();
  Placement& placement = running[1]->placement();
  REQUIRE(!placement.create_groups({{1}}, {.replicas = 1}));
  const auto voters = [&placement] { return placement.status().groups.at(0).voters; };
  const Peer old_peer = peers.at(voters().at(0).value - 1);
  const Peer new_peer = peers.at(old_peer.id.value % 3);
  GroupHost& old_host = *running[old_peer.id.value];
  GroupHost& new_host = *running[new_peer.id.value];
  CHECK(routed_count(old_host, 1) == "1");

  REQUIRE(!new_host.create({{1}}, {.groups_exist = true}));
  REQUIRE(!old_host.group({1})->change_membership({{new_peer}, {}}));
  CHECK(comes_true([&] { return voters() == std::vector{new_peer.id} && !old_host.group({1}); }));
  CHECK(!old_host.remove({{1}}));
  CHECK(routed_count(old_host, 1) == "2");
}

TEST_CASE_METHOD(HostCluster, "a host whose log has lost both marks keeps it aside, and gets its groups back") {
  start_all();
  REQUIRE(!running[1]->placement().create_groups(range(1, 3)));
  CHECK(routed_count(*running[3], 1) == "1");
  running[3].reset();
  for (const char* const mark : {"3/log/mark.1", "3/log/mark.2"}) REQUIRE(std::filesystem::remove(folder / mark));

  GroupHost& host = start(setup_of(3));
  CHECK(!std::filesystem::is_empty(folder / "3/log.damaged"));
  REQUIRE(comes_true([&] { return host.groups().size() == 3 && !host.summary().lacks_groups; }));
  CHECK(count_up(host, 1) == "2");
}

TEST_CASE_METHOD(HostCluster, "the old majority of a recovered group stops when it returns") {
  start_all();
  create_on_all({{1}});
  CHECK(routed_count(*running[1], 1) == "1");
  REQUIRE(reply_of(running[1]->group({1})->query("")) == "1");
  CHECK(!running[1]->placement().recover_groups({{1}}));
  CHECK(running[1]->group({1})->status().configuration.voters.size() == 3);  // it had a quorum

  running[2].reset();
  running[3].reset();
  REQUIRE(!running[1]->placement().recover_groups({{1}}));
  CHECK(routed_count(*running[1], 1) == "2");

  for (const std::size_t id : {2u, 3u}) start(setup_of(id));
  for (const std::size_t id : {2u, 3u}) {
    CHECK(comes_true([&] { return running[id]->group({1})->status().state == NodeState::failed; }));
    CHECK(running[id]->placement().recover_groups({{1}}) == errc::invalid_argument);
  }
  CHECK(routed_count(*running[2], 1) == "3");
}

}  // namespace libraft::test::hosts
