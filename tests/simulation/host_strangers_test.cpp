// A stranger that has gone leaves nothing behind that holds the real cluster up.
#include "host_scene.hpp"
#include "placed/faults/neighbours.hpp"
#include "support/catch.hpp"

#include <algorithm>

namespace libraft::testkit::placed {

TEST_CASE("a new group is bootstrapped after an unwiped machine with a group of that id has gone") {
  Stage stage{counted_service(), 1};
  Fleet fleet(stage, 4, {{1}, {2}, {3}});
  PassingFaults faults{fleet};
  Operator calls{fleet, faults};
  RoutedClients clients{fleet};
  Neighbours neighbours(fleet, faults, calls, clients);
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

}  // namespace libraft::testkit::placed
