// Hosts whose replicas fail, which start slowly, and which grow old.
#include "host_scene.hpp"
#include "large_cluster.hpp"
#include "node/calls/callers.hpp"
#include "support/catch.hpp"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

namespace libraft::testkit::aged {
namespace {

using namespace std::chrono_literals;

struct Mute final : Logger {
  [[nodiscard]] bool is_enabled(LogLevel /*level*/) const noexcept override { return false; }
  void log(LogLevel /*level*/, std::string_view /*line*/) noexcept override {}
};

/// Hosts with their default timers.
struct Hosts {
  Hosts(std::size_t count, const std::function<void(HostSetup&)>& adjust)
      : simulated(count, 1, [&adjust](HostSetup& setup) {
          setup.logger = std::make_shared<Mute>();
          setup.make_state_machine = [](GroupId) { return std::make_unique<test::Counter>(); };
          adjust(setup);
        }) {
    for (std::uint64_t id = 1; id <= count; ++id) simulated.start({id});
    REQUIRE(simulated.run_until([this] { return simulated.cluster({1}) != nullptr; }, 10s));
  }

  [[nodiscard]] hosting::HostCluster& first() const { return *simulated.cluster({1}); }
  [[nodiscard]] std::shared_ptr<const placement::ClusterMap> map() const { return first().placer().map().copy(); }
  /// Returns the reason of the failure, or "done".
  std::string run(const placement::Operation& operation) {
    std::string end;
    first().placer().run(operation, 2min, [&end](const Expected<>& done) { end = placed::reason_or_done(done); });
    simulated.run_until([&end] { return !end.empty(); }, 3min);
    return end;
  }
  /// Gives each group the command once, and waits for all.
  void submit(const std::vector<GroupId>& groups, const Bytes& command) {
    std::size_t done = 0;
    const auto count = [&done](std::error_code error, const Applied&) { done += error ? 0u : 1u; };
    for (const GroupId group : groups)
      first().router_of(group).submit(group, command, {}, detail::make_completion<std::error_code, Applied>(count));
    REQUIRE(simulated.run_until([&] { return done == groups.size(); }, 10s));
  }
  [[nodiscard]] std::vector<std::string> names_in(const std::string& folder) const {
    return first().local().store.files().list(folder).value();
  }

  LargeCluster simulated;
};

std::vector<GroupId> groups_between(std::uint64_t first, std::uint64_t last) {
  std::vector<GroupId> groups;
  for (GroupId id{first}; id.value <= last; ++id.value) groups.push_back(id);
  return groups;
}

bool is_first(const Peer& host) {
  return host.id == NodeId{1};
}

struct Weighty final : StateMachine {
  Weighty(std::size_t bytes, std::uint64_t& saved) : bytes_(bytes), saved_(saved) {}
  void apply(ApplyBatch& /*batch*/) override {}
  std::unique_ptr<SnapshotTask> begin_snapshot() override {
    saved_ += bytes_;
    return snapshot_of(Bytes(std::string(bytes_, 's')));
  }
  std::error_code restore(SnapshotReader& /*snapshot*/) override { return {}; }

 private:
  const std::size_t bytes_;
  std::uint64_t& saved_;
};

}  // namespace

TEST_CASE("replicas that have failed are replaced while their host runs") {
  Hosts hosts(4, [](HostSetup& setup) { setup.replace_after = 10s; });
  const std::vector<GroupId> groups = groups_between(1, 8);
  REQUIRE(hosts.run(placement::Create{groups}) == "done");
  hosts.simulated.run_for(5s);  // the groups are quiescent
  for (const hosting::Replica& replica : hosts.simulated.cluster({4})->local().table->contents().replicas)
    replica.node->abort({errc::io_error, "its disk is gone"});
  const auto is_relieved = [&hosts] { return hosts.map()->groups.use_of({4}).stored == 0; };
  CHECK_FALSE(hosts.simulated.run_until(is_relieved, 10s));
  CHECK(hosts.simulated.run_until(is_relieved, 90s));  // a leader may sleep for a minute
  hosts.simulated.kill({3});
  hosts.simulated.run_for(5s);
  hosts.submit(groups, Bytes("up"));
}

TEST_CASE("a host that cannot take replicas holds up no removal, and a rebalance only as long as it is broken") {
  bool is_broken = false;
  Hosts hosts(5, [&is_broken](HostSetup& setup) {
    if (setup.id != NodeId{5}) return;
    setup.make_state_machine = [&is_broken](GroupId) {
      return is_broken ? throw std::runtime_error("in the way") : std::make_unique<test::Counter>();
    };
  });
  REQUIRE(hosts.run(placement::Create{groups_between(1, 10)}) == "done");
  is_broken = true;
  for (const GroupId group : groups_between(1, 10)) {
    if (!hosts.map()->find(group)->members.has({5})) continue;
    NodeId to{1};
    while (hosts.map()->find(group)->members.has(to)) ++to.value;
    REQUIRE(hosts.run(placement::Move{group, {5}, to}) == "done");
  }
  const std::string obstacle = hosts.run(placement::Rebalance{});
  INFO(obstacle);
  CHECK(obstacle.contains("ost 5"));
  CHECK(hosts.run(placement::Remove{{4}}) == "done");
  is_broken = false;
  CHECK(hosts.run(placement::Rebalance{}) == "done");
  CHECK(hosts.map()->groups.use_of({5}).planned >= 7);
}

TEST_CASE("a host keeps its replicas while it starts them one by one, but not if one never starts") {
  const bool makes_progress = GENERATE(true, false);
  placed::Scene scene(5);
  for (placed::SimulatedHost& host : scene.fleet.hosts) host.setup.replace_after = 3s;
  scene.faults.restart_all();
  scene.fleet.run_for(2s);
  for (const GroupId group : groups_between(2, 6)) {
    scene.calls.wanted.insert(group);
    REQUIRE(scene.calls.complete(placement::Create{{group}, 4}));
  }
  placed::SimulatedHost& slow = scene.victim();
  const placed::SimulatedHost& other = scene.fleet.host(scene.voters.at(1));
  const auto replicas = [&] { return other.cluster()->placer().map().copy()->groups.use_of(slow.id()).planned; };
  const std::uint64_t before = replicas();
  scene.fleet.run_for(1s);
  slow.crash();
  slow.machine.starts_max = 1;
  slow.start();
  const auto is_loading = [&] { return other.cluster()->placer().map().copy()->find(slow.id())->is_loading; };
  // The host makes the node of a group while it waits for the start of the one before.
  slow.machine.new_replicas_hang_until = scene.stage.now() + (makes_progress ? 2s : 1h);
  bool has_reported = false;
  for (int tenth = 0; tenth < 150; ++tenth) {
    scene.fleet.run_for(100ms);
    if (makes_progress && slow.cluster() == nullptr) slow.machine.new_replicas_hang_until = scene.stage.now() + 2500ms;
    has_reported = has_reported || is_loading();
  }
  CHECK(has_reported);
  CHECK(replicas() == (makes_progress ? before : 0));
  CHECK_FALSE(scene.stage.verdicts.has_violation());
}

TEST_CASE("the leader of the placement names a host with another replace_after") {
  Hosts hosts(2, [](HostSetup& setup) {
    if (setup.id == NodeId{2}) setup.replace_after = 1min;
  });
  REQUIRE(hosts.run(placement::Create{{{1}}, 2}) == "done");
  hosts.simulated.run_for(10s);
  HostSummary summary;
  for (const std::uint64_t id : {1u, 2u}) hosts.simulated.cluster({id})->describe(summary);
  const std::vector expected{summary.placement_leader == NodeId{1}
                                 ? OptionDifference{{2}, "replace_after", "60000 ms", "none"}
                                 : OptionDifference{{1}, "replace_after", "none", "60000 ms"}};
  CHECK(summary.option_differences == expected);
}

TEST_CASE("deleted groups leave one file on a host, which never bootstraps them again") {
  Hosts hosts(5, [](HostSetup&) {});  // so that each has only some of the groups
  for (std::uint64_t first = 1; first < 100; first += 20) {
    REQUIRE(hosts.run(placement::Create{groups_between(first, first + 19)}) == "done");
    REQUIRE(hosts.run(placement::Delete{groups_between(first, first + 19)}) == "done");
  }
  hosts.simulated.run_for(5s);
  CHECK(hosts.map()->groups.size() == 0);
  CHECK(hosts.names_in("/data/founded") == std::vector<std::string>{"deleted"});
  hosts.simulated.kill({1});
  hosts.simulated.start({1});
  REQUIRE(hosts.simulated.run_until([&hosts] { return hosts.simulated.cluster({1}) != nullptr; }, 10s));
  for (const std::uint64_t id : {1u, 2u, 3u, 4u, 5u, 101u}) {
    const hosting::ReplicaRecords& records = hosts.first().local().records;
    CHECK(records.is_founded({id}).value() == (id <= 100));
    // An old copy of the placement may bring the group back, and an empty replica must then elect no old log.
    CHECK((records.tombstone_of({id}).last > LogId{{1000}, {1000}}) == (id <= 100));
  }
}

TEST_CASE("a router forgets unused groups, and executes each command once if it calls one of them again") {
  Hosts hosts(2, [](HostSetup& setup) {
    setup.spreads_leaders = false;
    setup.adjust = [](NodeOptions& node) { std::erase_if(node.bootstrap.value().voters, is_first); };
  });
  hosts.simulated.create({2}, groups_between(1, 41));
  hosts.simulated.run_for(10s);
  routing::Router& router = hosts.first().router_of({1});
  std::vector<std::string> replies;
  const auto call_in_both_ways = [&](GroupId group) {
    const auto keep = [&replies](std::error_code error, const Applied& done) {
      replies.push_back(error ? error.message() : std::string(done.reply.view()));
    };
    router.submit(group, Bytes("up"), {}, detail::make_completion<std::error_code, Applied>(keep));
    hosts.simulated.run_for(100ms);
    const std::shared_ptr<node::ClientHandle> client = router.ordered_client(group, 3s);
    client->submit(Bytes("up"), detail::make_completion<std::error_code, Applied>(keep));
    hosts.simulated.run_for(100ms);
    client->close();
  };
  call_in_both_ways({1});
  hosts.simulated.run_for(1min);
  for (const GroupId group : groups_between(2, 41)) call_in_both_ways(group);
  CHECK_FALSE(router.has_route_to({1}));
  replies.clear();
  call_in_both_ways({1});
  CHECK(replies == std::vector<std::string>{"3", "4"});
}

TEST_CASE("the shared log of a host stays within twice its goal, and its snapshots add at most half to its writes") {
  constexpr std::uint64_t kGoal = 1u << 20;
  const auto [command_bytes, state_bytes] =
      GENERATE(table<std::size_t, std::size_t>({{512, 8}, {4096, 8}, {16384, 8}, {16384, kGoal / 8}}));
  std::uint64_t saved = 0;
  Hosts hosts(1, [&saved, bytes = state_bytes](HostSetup& setup) {
    setup.make_state_machine = [&saved, bytes](GroupId) { return std::make_unique<Weighty>(bytes, saved); };
    setup.adjust_log = [](SharedLogOptions& log) { log.log_bytes_goal = kGoal; };
    setup.adjust = [](NodeOptions& node) { node.core.trailing_entries = 16; };  // in the default ratio to the goal
  });
  const std::vector<GroupId> busy = groups_between(1, 16);
  REQUIRE(hosts.run(placement::Create{groups_between(1, 20)}) == "done");
  const std::uint64_t goal = std::max(kGoal, 4 * busy.size() * state_bytes);
  std::uint64_t written = 0;
  std::uint64_t largest = 0;
  for (; written < 6 * goal; written += busy.size() * command_bytes) {
    hosts.submit(busy, Bytes(std::string(command_bytes, 'c')));
    std::uint64_t bytes = 0;
    for (const std::string& name : hosts.names_in("/data/log")) {
      FileSystem& files = hosts.first().local().store.files();
      if (name.ends_with(".wal")) bytes += files.open("/data/log/" + name, OpenMode::read).value()->size().value();
    }
    largest = std::max(largest, bytes);
  }
  CAPTURE(command_bytes, state_bytes);
  CHECK(largest <= 2 * goal);
  CHECK(saved <= written / 2);
}

}  // namespace libraft::testkit::aged
