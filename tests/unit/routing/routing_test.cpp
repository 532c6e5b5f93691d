// Hosts bring each request to a replica of its group, with real threads, files and sockets.
#include "support/catch.hpp"
#include "support/host_cluster.hpp"

#include <asio/use_future.hpp>

#include <atomic>
#include <filesystem>
#include <future>

namespace libraft::test::hosts {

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

TEST_CASE_METHOD(HostCluster, "a paused reader of the feed misses nothing while the only replica of its group moves") {
  for (const Peer& peer : peers) {
    HostSetup setup = setup_of(peer.id.value);
    setup.adjust = [usual = setup.adjust](NodeOptions& options) {
      usual(options);
      options.core.trailing_entries = 0;
      options.core.held_bytes_max = 1u << 20;
    };
    start(std::move(setup));
  }
  REQUIRE(!running[1]->placement().create_groups({{1}}, {.replicas = 1}));
  GroupHost& from = *running[running[1]->placement().status().groups.at(0).voters.at(0).value];
  GroupHost& to = *running[from.id().value % 3 + 1];
  GroupHost& reader = *running[to.id().value % 3 + 1];
  const LogIndex held = next(reader.submit({1}, Bytes("0")).value().index);
  REQUIRE(!reader.placement().create_groups({{1}}));  // so that this host has joined the placement
  REQUIRE(!reader.hold_log({1}, held));
  REQUIRE(comes_true([&] { return from.placement().status().groups.at(0).held_from == held; }));
  REQUIRE(!from.group({1})->hold_log(held));  // its host does so in its next round
  for (const char* const command : {"1", "2"}) REQUIRE(reader.submit({1}, Bytes(command)));
  REQUIRE(from.group({1})->snapshot(std::chrono::seconds(60)));
  REQUIRE(!reader.placement().move_replica({{1}, from.id(), to.id()}));
  REQUIRE(reader.submit({1}, Bytes("3")));
  REQUIRE(to.group({1})->read_commands(held).error() == errc::compacted);

  std::string text;
  CommandBatch batch{{}, held};
  do {
    batch = reader.async_read_commands({1}, batch.next, asio::use_future).get();
    for (const CommittedCommand& each : batch.commands) text += each.command.view();
  } while (!batch.commands.empty());
  CHECK(text == "123");
  REQUIRE(!reader.hold_log({1}, batch.next));
  CHECK(comes_true([&from] { return !from.group({1}); }));
  CHECK(reader.read_commands({1}, held).error() == errc::compacted);
  CHECK(reader.read_commands({9}, held).error() == errc::unknown_group);
}

TEST_CASE_METHOD(HostCluster, "a hold that would keep no entries is refused with a reason") {
  HostSetup setup = setup_alone();
  setup.adjust = [](NodeOptions& options) { options.core.held_bytes_max = options.group == GroupId{1} ? 0 : 1000; };
  GroupHost& host = start(std::move(setup));
  REQUIRE(!host.create({{1}, {2}}));
  std::string reason;
  CHECK(host.hold_log({1}, {1}, &reason) == errc::invalid_options);
  CHECK_THAT(reason, contains_text("held_bytes_max in HostSetup::adjust"));
  CHECK(host.group({1})->hold_log({1}, &reason) == errc::invalid_options);
  CHECK_THAT(reason, contains_text("this node can hold no entries. Set CoreOptions::held_bytes_max"));
  CHECK(lines->has("hold_log failed for group 1"));
  CHECK(lines->has("this node can hold no entries"));
  CHECK(!host.hold_log({1}, {~std::uint64_t{0}}));
  CHECK(!host.hold_log({2}, {1}));
  CHECK(host.hold_log({3}, {1}) == errc::unknown_group);
}

TEST_CASE_METHOD(HostCluster, "an outvoted replica of a host answers nothing until a person replaces it") {
  const bool is_placed = GENERATE(false, true);
  const auto is_wrong = std::make_shared<std::atomic<bool>>(true);
  const auto setup_with_fault = [&](std::size_t id) {
    HostSetup setup = setup_of(id);
    setup.make_state_machine = [is_wrong, id](GroupId) {
      auto counter = std::make_unique<Counter>();
      ApplyBatch extra({AppliedCommand({}, Bytes("up"))}, {});
      if (id == 3 && *is_wrong) counter->apply(extra);
      return counter;
    };
    setup.adjust = [usual = setup.adjust](NodeOptions& options) {
      usual(options);
      options.compare_interval = std::chrono::milliseconds(100);
    };
    return setup;
  };
  for (const Peer& peer : peers) start(setup_with_fault(peer.id.value));
  if (is_placed) REQUIRE(!running[1]->placement().create_groups({{1}}));
  if (!is_placed) create_on_all({{1}});
  const auto has_stopped = [this] {
    const std::shared_ptr<RaftNode> node = running[3]->group({1});
    return node && node->status().failure.value_or(Failure{}).error == errc::diverged;
  };
  CHECK(count_up(*running[1], 1) == "1");
  REQUIRE(comes_true(has_stopped));

  running[3].reset();
  GroupHost& host = start(setup_with_fault(3));
  REQUIRE(comes_true(has_stopped));
  CHECK(host.create({{1}}) == errc::diverged);
  CHECK_THAT(host.unhealthy().at(0).problem, contains_text("call GroupHost::remove on this host"));
  CHECK(routed_count(host, 1) == "2");

  *is_wrong = false;
  REQUIRE(!host.remove({{1}}));
  REQUIRE(!host.create({{1}}));
  CHECK(count_up(*running[1], 1) == "3");
  CHECK(count_up(host, 1) == "4");
}

TEST_CASE_METHOD(HostCluster, "a large command needs only `command_bytes_max` to reach another host and its feed") {
  for (const Peer& peer : peers) {
    HostSetup setup = setup_of(peer.id.value);
    setup.adjust = [first = peers[0]](NodeOptions& options) {
      options.bootstrap.emplace().voters = {first};
      options.core.command_bytes_max = 18u << 20;
    };
    start(std::move(setup));
  }
  REQUIRE(!running[1]->create({{1}}));
  const Bytes command(std::string(17u << 20, 'x'));
  SubmitOptions options;
  options.timeout = std::chrono::seconds(60);
  const LogIndex index = running[2]->submit({1}, command, options).value().index;
  CHECK(running[3]->read_commands({1}, index).value().commands.at(0).command.size() == command.size());
}

}  // namespace libraft::test::hosts
