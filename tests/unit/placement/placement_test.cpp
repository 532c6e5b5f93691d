// The placement of hosts, with real threads, files and sockets. `raft_sim --placement` simulates their faults.
#include "support/catch.hpp"
#include "support/host_cluster.hpp"

#include <libraft/storage/posix_file_system.hpp>

#include <asio/bind_cancellation_slot.hpp>
#include <asio/cancellation_signal.hpp>
#include <asio/use_future.hpp>

#include <filesystem>
#include <future>

namespace libraft::test::hosts {
namespace {

/// Returns a handler that reports "done", or the error with its reason.
auto report_to(std::promise<std::string>& outcome) {
  return [&outcome](std::error_code error, const std::string& reason) {
    outcome.set_value(error ? error.message() + ": " + reason : "done");
  };
}

}  // namespace

TEST_CASE_METHOD(HostCluster, "the asynchronous calls of the placement change the cluster, also from a handler") {
  start_all();
  Placement& placement = running[1]->placement();
  std::promise<std::string> deleted;
  placement.async_create_groups(range(1, 2), {.replicas = 1}, [&](std::error_code, const std::string&) {
    placement.async_delete_groups({{2}}, {}, report_to(deleted));
  });
  REQUIRE(deleted.get_future().get() == "done");
  REQUIRE(placement.status().groups.size() == 1);
  const auto voter = [&placement] { return placement.status().groups.at(0).voters.at(0); };

  const NodeId to{voter().value % 3 + 1};
  CHECK(placement.async_move_replica({{1}, voter(), to}, {}, asio::use_future).get().empty());
  CHECK(voter() == to);
  CHECK(placement.async_add_host(peers[1], {}, asio::use_future).get().empty());
  CHECK(placement.async_rebalance({}, asio::use_future).get().empty());
  CHECK(placement.async_cancel_moves({}, asio::use_future).get().empty());
  CHECK(placement.async_set_replicas({{1}}, 1, {}, asio::use_future).get().empty());
  CHECK(placement.async_begin_maintenance({2}, {}, asio::use_future).get().empty());
  CHECK(placement.status().hosts.at(1).is_in_maintenance);
  CHECK(placement.async_end_maintenance({2}, {}, asio::use_future).get().empty());
  const auto [plan, reason] = placement.async_plan_recovery({}, asio::use_future).get();
  CHECK(plan.answering == std::vector<NodeId>{{1}, {2}, {3}});
  CHECK(std::get<RecoveryPlan>(placement.async_recover(plan, {}, asio::use_future).get()).groups.empty());
  CHECK(running[to.value]->placement().async_recover_groups({{1}}, {}, asio::use_future).get().empty());
  CHECK(placement.async_remove_host({3}, {}, asio::use_future).get().empty());
  CHECK(placement.status().hosts.size() == 2);
}

TEST_CASE_METHOD(HostCluster, "an asynchronous call of the placement ends once: refused, timed out or by a stop") {
  Placement& placement = start(setup_of(1)).placement();  // one of three hosts has no majority
  std::array<std::promise<std::string>, 4> outcomes;
  placement.async_delete_groups({{0}}, {}, report_to(outcomes[0]));
  CHECK(outcomes[0].get_future().get() == "invalid argument: the id of a group must not be 0");
  placement.async_rebalance({.timeout = std::chrono::milliseconds(10)}, report_to(outcomes[1]));
  CHECK(outcomes[1].get_future().get().starts_with("timed out; the outcome is unknown: waiting for "));

  placement.async_create_groups({{1}}, {}, report_to(outcomes[2]));
  REQUIRE(!running[1]->stop());
  placement.async_remove_host({2}, {}, report_to(outcomes[3]));
  running[1].reset();
  CHECK(outcomes[2].get_future().get().ends_with(": the host has stopped"));
  CHECK(outcomes[3].get_future().get() == "the node is not running: the host has stopped");
}

TEST_CASE_METHOD(HostCluster, "a cancelled call of the placement is dropped, and begins nothing later") {
  Placement& placement = start(setup_of(1)).placement();  // one of three hosts has no majority
  asio::cancellation_signal signal;
  std::promise<std::string> outcome;
  placement.async_create_groups({{1}}, {}, asio::bind_cancellation_slot(signal.slot(), report_to(outcome)));
  REQUIRE(comes_true([this] { return !running[1]->summary().placement_voters.empty(); }));
  signal.emit(asio::cancellation_type::terminal);
  CHECK(outcome.get_future().get() == std::error_code(asio::error::operation_aborted).message() + ": ");

  for (const std::size_t id : {2u, 3u}) start(setup_of(id));
  REQUIRE(!placement.create_groups({{2}}));
  CHECK(placement.status().groups.size() == 1);
}

TEST_CASE_METHOD(HostCluster, "a dry run of a removal or a rebalance changes nothing") {
  start_all();
  Placement& placement = running[1]->placement();
  CHECK(placement.plan_rebalance().error() == errc::invalid_argument);
  REQUIRE(!placement.create_groups({{1}}, {.replicas = 2}));
  const std::vector<NodeId> voters = placement.status().groups.at(0).voters;
  const NodeId spare{6 - voters[0].value - voters[1].value};
  CHECK(placement.plan_remove_host(voters[0]).value() == std::vector<ReplicaMove>{{{1}, voters[0], spare}});
  CHECK(std::get<0>(placement.async_plan_rebalance({}, asio::use_future).get()).empty());
  CHECK(placement.status().work.empty());
  CHECK(placement.status().groups.at(0).voters == voters);
  REQUIRE(!placement.set_replicas({{1}}, 3));
  CHECK(placement.plan_remove_host({1}).error() == errc::invalid_argument);
}

TEST_CASE_METHOD(HostCluster, "a host that answers keeps its address, unless it answers at the new one") {
  start_all();
  Placement& placement = running[1]->placement();
  REQUIRE(!placement.create_groups({{1}}));
  add_peer();
  std::string reason;
  CHECK(placement.add_host({{2}, peers[3].address}, {}, &reason) == errc::invalid_argument);
  CHECK(reason.starts_with("host 2 is a member already, and answers at " + peers[1].address));
  CHECK(placement.status().hosts.at(1).address == peers[1].address);
}

TEST_CASE_METHOD(HostCluster, "an asynchronous restore fills a new cluster") {
  GroupHost& first = start(setup_alone());
  REQUIRE(!first.placement().create_groups({{1}}));
  REQUIRE(routed_count(first, 1) == "1");
  write_backup(first.group({1})->backup().value(), folder / "saved");
  const auto file = posix_file_system()->open(folder / "saved", OpenMode::read).value();
  running[1].reset();

  HostSetup setup = setup_alone();
  setup.folder = folder / "new";
  setup.cluster = {7};
  GroupHost& second = start(std::move(setup));
  const RestorePlan plan = second.placement().plan_restore(*file).value();
  CHECK((plan.groups == std::vector{GroupId{1}} && plan.replaced.empty() && plan.bytes == file->size().value()));
  CHECK(second.placement().status().groups.empty());
  CHECK(second.placement().async_restore(*file, {}, asio::use_future).get().empty());
  CHECK(routed_count(second, 1) == "2");
}

TEST_CASE_METHOD(HostCluster, "the placement refuses a group whose options are invalid, and records none of the call") {
  HostSetup setup = setup_alone();
  setup.adjust = [](NodeOptions& options) {
    if (options.group == GroupId{2}) options.core.election_timeout = options.core.heartbeat_interval;
  };
  Placement& placement = start(std::move(setup)).placement();
  std::string reason;
  CHECK(placement.create_groups(range(1, 2), {}, &reason) == errc::invalid_options);
  CHECK(reason.starts_with("group 2 would have invalid options: "));
  CHECK_THAT(reason, contains_text("election_timeout"));
  REQUIRE(!placement.create_groups({{3}}));
  CHECK(placement.status().groups.size() == 1);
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

TEST_CASE_METHOD(HostCluster, "a group that is removed by hand on all members leaves the placement") {
  start_all();
  Placement& placement = running[1]->placement();
  REQUIRE(!placement.create_groups({{1}}));
  REQUIRE(!placement.create_groups({{2}}, {.replicas = 2}));
  for (const Peer& peer : peers) REQUIRE(comes_true([&] { return running[peer.id.value]->group({1}) != nullptr; }));
  for (const Peer& peer : peers) REQUIRE(!running[peer.id.value]->remove({{1}}));
  REQUIRE(comes_true([&placement] { return placement.status().groups.size() == 1; }));
  CHECK(!placement.remove_host({3}));
}

TEST_CASE_METHOD(HostCluster, "a host is not added under another id than its own") {
  start_all();
  std::string reason;
  CHECK(running[1]->placement().add_host({{5}, peers[2].address}, {}, &reason) == errc::invalid_argument);
  CHECK(reason.starts_with("host 5 is not at " + peers[2].address + ": node 3 has this address"));
  CHECK(running[1]->placement().status().hosts.empty());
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
    const auto has_failed = [&] { return running[id]->group({1})->status().state == NodeState::failed; };
    CHECK(comes_true(has_failed, std::chrono::seconds(40)));
    CHECK(running[id]->placement().recover_groups({{1}}) == errc::invalid_argument);
  }
  CHECK(routed_count(*running[2], 1) == "3");
}

}  // namespace libraft::test::hosts
