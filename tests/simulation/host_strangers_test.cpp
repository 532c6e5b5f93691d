// A stranger that has gone leaves nothing behind that holds the real cluster up.
#include "core/members.hpp"
#include "host_scene.hpp"
#include "placed/faults/neighbours.hpp"
#include "support/catch.hpp"

#include <algorithm>
#include <cstdint>
#include <utility>

namespace libraft::testkit::placed {

TEST_CASE("a new group is bootstrapped after an unwiped machine with a group of that id has gone") {
  Stage stage{counted_service(), 1};
  Fleet fleet(stage, 4, {{1}, {2}, {3}});
  PassingFaults faults{fleet};
  Operator calls{fleet, faults};
  RoutedClients clients{fleet};
  Recoveries recoveries{fleet};
  Neighbours neighbours({fleet, faults, calls, recoveries, clients});
  neighbours.run_earlier_cluster();
  for (NodeId id{1}; id.value <= 4; ++id.value) faults.start(id);
  REQUIRE(calls.complete(placement::Create{{{2}}, kFactor}));
  // In the place of a member, the machine would stop at once.
  SimulatedHost& machine = fleet.neighbours.back();
  REQUIRE(calls.complete(placement::Remove{machine.setup.id}, machine.setup.id));
  faults.hold_down(machine.setup.id, kLongOutage);
  fleet.run_for(1s);
  fleet.site.addresses[machine.id()] = fleet.site.addresses.at(machine.setup.id);
  machine.start();
  // A voter that starts alone hears the machine before it can be elected.
  fleet.host({2}).machine.new_replicas_hang_until = stage.now() + 2s;
  fleet.host({4}).machine.new_replicas_hang_until = stage.now() + 4s;
  const placement::Create creation{{kCutGroup}, kFactor};
  calls.ask(fleet.host({1}), creation);
  const auto has_heard_it = [](const SimulatedHost& each) { return !each.status(kCutGroup).abstention.empty(); };
  REQUIRE(
      fleet.run_until([&] { return std::count_if(fleet.hosts.begin(), fleet.hosts.end(), has_heard_it) == 2; }, 4s));
  machine.crash();
  CHECK(calls.complete(creation));
  CHECK(clients.write(fleet.host({1}), kCutGroup).has_value());
  CHECK_FALSE(stage.verdicts.has_violation());
  fleet.end();
}

TEST_CASE("an empty host that has waited for a stranger joins, although it restarts while it gives that up") {
  bool has_been_interrupted = false;
  for (std::uint64_t room = 0; room <= 16u << 10; room += 2u << 10) {
    CAPTURE(room);
    Scene scene(3);
    Fleet& fleet = scene.fleet;
    fleet.expect_histories_everywhere();
    SimulatedHost& stranger = fleet.host({5});
    stranger.setup.members = {{stranger.id(), fleet.site.addresses.at(stranger.id())}};
    stranger.setup.cluster_exists = false;
    stranger.start();
    fleet.run_for(1s);
    scene.calls.ask(stranger, placement::Refresh{});
    fleet.run_for(2s);
    fleet.site.ledger.expect_other_cluster(stranger.placement());

    SimulatedHost& newcomer = fleet.host({4});
    newcomer.setup.members = {stranger.setup.members.front(), {newcomer.id(), fleet.site.addresses.at(newcomer.id())}};
    newcomer.start();
    fleet.run_for(1s);
    scene.calls.ask(newcomer, placement::Refresh{});
    REQUIRE(fleet.run_until([&] { return !newcomer.status({}).abstention.empty(); }, 3s));
    stranger.crash();

    newcomer.machine.disk.disk.fill_quota(room);
    const placement::Operation addition = scene.calls.addition_of(newcomer.id());
    scene.calls.ask(fleet.host({1}), addition);
    fleet.run_for(2s);
    newcomer.crash();
    newcomer.setup.members = fleet.members_for(newcomer.id());
    newcomer.start();
    fleet.run_for(1s);
    has_been_interrupted =
        has_been_interrupted || (newcomer.local() != nullptr && !newcomer.local()->records.set_aside().items().empty());
    newcomer.machine.disk.disk.free();
    CHECK(scene.calls.complete(addition, newcomer.id()));
    CHECK_FALSE(scene.stage.verdicts.has_violation());
  }
  CHECK(has_been_interrupted);
}

TEST_CASE("a first voter takes no entries from a stranger's group with its id, and later bootstraps its own") {
  bool has_been_first_leader = false;
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    CAPTURE(seed);
    Stage stage{counted_service(), seed};
    Fleet fleet(stage, 4);
    PassingFaults faults{fleet};
    Operator calls{fleet, faults};
    Recoveries recoveries{fleet};
    RoutedClients clients{fleet};
    for (NodeId id{1}; id.value <= 4; ++id.value) faults.start(id);
    REQUIRE(calls.complete(placement::Refresh{}));
    fleet.run_for(2s);

    // An operator recovers both sides of a partition. Each side creates the group before it misses the other's hosts,
    // and so takes one of them as the third voter.
    for (SimulatedHost& each : fleet.hosts) each.crash();
    faults.split({{1}, {3}}, kLongOutage);
    const auto recover = [&](SimulatedHost& survivor, SimulatedHost& other) {
      faults.start(survivor.id());
      fleet.run_for(1s);
      bool is_recovered = false;
      Recoveries::Call call;
      call.done = [&is_recovered](const Expected<RecoveryPlan>& planned) { is_recovered = planned.has_value(); };
      recoveries.begin(survivor, std::move(call));
      REQUIRE(fleet.run_until([&] { return is_recovered; }, kPatience));
      calls.ask(survivor, placement::Create{{kCutGroup}, kFactor});
      faults.start(other.id());
    };
    SimulatedHost& stranger = fleet.host({2});
    recover(stranger, fleet.host({4}));
    REQUIRE(fleet.run_until([&] { return stranger.status(kCutGroup).commit != LogIndex{}; }, kPatience));
    recover(fleet.host({1}), fleet.host({3}));
    REQUIRE(fleet.run_until([&] { return fleet.host({3}).placement() == fleet.host({1}).placement(); }, kPatience));
    fleet.network.heal();

    const Configuration other_group = stranger.status(kCutGroup).configuration;
    SimulatedHost& voter = fleet.host(core::is_member(other_group, {1}) ? NodeId{1} : NodeId{3});
    REQUIRE(fleet.run_until([&] { return voter.status(kCutGroup).state == NodeState::running; }, kPatience));
    // An empty voter listens only to its first members, so one of them must lead the other group.
    const bool lists_host_2 = core::is_member(voter.status(kCutGroup).configuration, {2});
    const NodeId leader{lists_host_2 ? 2u : 4u};
    calls.ask(stranger, placement::SetMaintenance{{lists_host_2 ? 4u : 2u}, true});
    REQUIRE(clients.write(stranger, kCutGroup).has_value());
    REQUIRE(fleet.run_until([&] { return voter.status(kCutGroup).leader == leader; }, kPatience));
    fleet.run_for(2s);
    CHECK(voter.status(kCutGroup).log_last == LogId{});

    for (const NodeId id : {NodeId{2}, NodeId{4}}) fleet.host(id).give_way(voter.placement());
    CHECK(fleet.run_until([&] { return voter.status(kCutGroup).commit != LogIndex{}; }, kPatience));
    // Behind any other leader, the checks would know its history from that leader's messages.
    has_been_first_leader = has_been_first_leader || voter.status(kCutGroup).role == Role::leader;
    CHECK(voter.status(kCutGroup).configuration.founder != other_group.founder);
    CHECK(clients.write(voter, kCutGroup).has_value());
    CHECK_FALSE(stage.verdicts.has_violation());
    CHECK(stage.waivers.empty());
    fleet.end();
  }
  CHECK(has_been_first_leader);
}

}  // namespace libraft::testkit::placed
