// What the hosts tell a map that lacks it.
#include "host_scene.hpp"
#include "support/catch.hpp"

#include <memory>
#include <string>

namespace libraft::testkit::placed {
namespace {

std::shared_ptr<const placement::ClusterMap> map_on(const SimulatedHost& host) {
  return host.cluster()->placer().map().copy();
}

}  // namespace

TEST_CASE("a recovery from an older placement deletes a group again that another host knows to be deleted") {
  Scene scene(5);
  SimulatedHost& older = scene.victim();
  scene.faults.hold_down(older.id(), kLongOutage);
  REQUIRE(scene.calls.give_up(kCutGroup));
  REQUIRE(scene.calls.complete(placement::Delete{{kCutGroup}}));
  scene.fleet.run_for(2s);
  for (const NodeId id : scene.fleet.started) {
    if (id != scene.voters.at(1)) scene.faults.hold_down(id, kLongOutage);
  }
  scene.fleet.run_for(2s);
  older.start();
  scene.fleet.run_for(1s);
  std::string outcome;
  const auto on_end = [&outcome](const Expected<RecoveryPlan>& done) { outcome = reason_or_done(done); };
  scene.recoveries.begin(older, {.options = {.groups = {GroupId()}}, .is_on_own_host = true, .done = on_end});
  REQUIRE(scene.fleet.run_until([&outcome] { return !outcome.empty(); }, kPatience));
  CHECK(outcome == "done");
  CHECK(map_on(older)->lineage != placement::Lineage{});
  CHECK(map_on(older)->find(kCutGroup)->is_gone());
}

TEST_CASE("a host for which the map has no address tells its own") {
  Scene scene(4);
  scene.fleet.run_for(2s);
  const NodeId leader = scene.victim().status({}).leader.value();
  const NodeId lost{leader.value % 4 + 1};
  const auto address = [&] { return map_on(scene.fleet.host(leader))->find(lost)->address; };
  scene.faults.hold_down(lost, kLongOutage);
  scene.fleet.host(leader).cluster()->placer().run(placement::Add{{lost, ""}}, 1s, [](const Expected<>& /*done*/) {});
  scene.fleet.run_for(2s);
  REQUIRE(address().empty());
  scene.fleet.host(lost).start();
  CHECK(scene.fleet.run_until([&] { return address() == scene.fleet.site.addresses.at(lost); }, kPatience));
}

}  // namespace libraft::testkit::placed
