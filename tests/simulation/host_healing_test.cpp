// A host that returns frees the room of its old replicas by itself, as far as they are provably redundant.
#include "host_scene.hpp"
#include "support/catch.hpp"

#include <algorithm>
#include <vector>

namespace libraft::testkit::placed {
namespace {

std::vector<NodeId> voters_in_map(const SimulatedHost& host) {
  return host.cluster()->placer().map().copy()->find(kCutGroup)->members.voters;
}

}  // namespace

TEST_CASE("two voters that were replaced one after the other return, and keep no copy") {
  Scene scene(5);
  SimulatedHost& staying = scene.fleet.host(scene.voters.at(2));
  std::vector<NodeId> spares(scene.fleet.started.begin(), scene.fleet.started.end());
  std::erase_if(spares, [&scene](NodeId id) { return placement::contains(scene.voters, id); });
  for (const std::size_t i : {0u, 1u}) {
    scene.faults.hold_down(scene.voters.at(i), kLongOutage);
    scene.fleet.run_for(2s);
    scene.calls.ask(staying, placement::Move{kCutGroup, scene.voters.at(i), spares.at(i)});
    REQUIRE(
        scene.fleet.run_until([&] { return placement::contains(voters_in_map(staying), spares.at(i)); }, kPatience));
  }
  for (const std::size_t i : {0u, 1u}) scene.fleet.host(scene.voters.at(i)).start();
  const auto is_free = [&scene](std::size_t i) {
    hosting::LocalGroups* const local = scene.fleet.host(scene.voters.at(i)).local();
    return local != nullptr && local->store.replicas_of(kCutGroup).empty() &&
           local->records.set_aside().items().empty();
  };
  CHECK(scene.fleet.run_until([&] { return is_free(0) && is_free(1); }, kPatience));
}

TEST_CASE("a host deletes a redundant copy when its volume fills, and no other one") {
  const bool has_own_writes = GENERATE(false, true);
  Scene scene(3);
  SimulatedHost& survivor = scene.fleet.host(scene.voters.at(1));
  if (has_own_writes) {
    scene.recover_elsewhere();
  } else {
    for (const std::size_t i : {0u, 2u}) scene.faults.hold_down(scene.voters.at(i), kLongOutage);
    scene.begin_recovery(survivor);
    REQUIRE(scene.fleet.run_until([&scene] { return scene.has_ended; }, kPatience));
  }
  for (const std::size_t i : {0u, 2u}) scene.fleet.host(scene.voters.at(i)).start();
  REQUIRE(scene.fleet.run_until([&] { return voters_in_map(survivor).size() == 3; }, kPatience));
  scene.fleet.run_for(3s);
  const auto copies = [&scene] { return scene.victim().local()->records.set_aside().items_of(kCutGroup).size(); };
  REQUIRE(copies() == 1);
  scene.victim().machine.disk.disk.fill(1024);
  scene.fleet.run_for(3s);
  CHECK(copies() == (has_own_writes ? 1 : 0));
}

}  // namespace libraft::testkit::placed
