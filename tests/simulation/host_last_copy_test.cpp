// What a host says about the replicas that it has set aside, and which of them it lets the operator discard.
#include "host/cluster/recovery.hpp"
#include "host_scene.hpp"
#include "support/catch.hpp"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace libraft::testkit::placed {
namespace {

std::optional<SetAsideReplica> cut_group_on(const SimulatedHost& host) {
  for (const SetAsideReplica& each :
       host.cluster() != nullptr ? host.cluster()->set_aside() : std::vector<SetAsideReplica>()) {
    if (each.group == kCutGroup) return each;
  }
  return std::nullopt;
}

/// Returns the reason of the refusal, or "done".
std::string outcome_of_discard(Scene& scene, SimulatedHost& host, const std::string& id) {
  std::string reason;
  host.call(hosting::discard_unless_last(*host.cluster(), id),
            [&reason](const Expected<>& done) { reason = reason_or_done(done); });
  scene.fleet.run_until([&reason] { return !reason.empty(); }, kPatience);
  return reason;
}

}  // namespace

TEST_CASE("a plan names a volume that is too small for the recovery, before anything has changed") {
  Scene scene(3);
  for (const NodeId id : {scene.voters.at(1), scene.voters.at(2)}) scene.faults.hold_down(id, kLongOutage);
  scene.fleet.run_for(2s);
  scene.victim().machine.disk.disk.fill(1024);
  std::optional<Expected<RecoveryPlan>> result;
  Recoveries::Call call;
  call.done = [&result](const Expected<RecoveryPlan>& planned) { result = planned; };
  scene.recoveries.begin(scene.victim(), std::move(call));
  REQUIRE(scene.fleet.run_until([&result] { return result.has_value(); }, kPatience));
  const Expected<RecoveryPlan> planned = result.value_or(RecoveryPlan());
  const std::string reason = planned ? planned->groups.at(0).reason : planned.error().reason;
  CAPTURE(reason);
  CHECK(reason.find("Make room") != std::string::npos);
  CHECK(scene.set_aside() == 0);
}

TEST_CASE("a volume that fills during a recovery shows the last copy with its size, and keeps it") {
  Scene scene(3);
  SimulatedHost& survivor = scene.victim();
  for (const NodeId id : {scene.voters.at(1), scene.voters.at(2)}) scene.faults.hold_down(id, kLongOutage);
  const std::set<std::uint64_t> writes = scene.writes_of_victim();
  scene.begin_recovery(survivor);
  const auto is_stopping = [&] { return survivor.status(kCutGroup).state > NodeState::running; };
  REQUIRE(scene.fleet.run_until(is_stopping, kPatience));
  survivor.machine.disk.disk.fill(8u << 10);
  REQUIRE(scene.fleet.run_until([&] { return cut_group_on(survivor).has_value(); }, kPatience));

  const SetAsideReplica listed = cut_group_on(survivor).value_or(SetAsideReplica());
  CHECK(listed.bytes != 0);
  CHECK(listed.log_last != LogId{});
  CHECK(!listed.is_redundant);
  CHECK(outcome_of_discard(scene, survivor, listed.id) != "done");
  survivor.machine.disk.disk.free();
  CHECK(scene.clients.write(survivor, kCutGroup));
  const std::set<std::uint64_t> kept = scene.writes_of_victim();
  CHECK(std::includes(kept.begin(), kept.end(), writes.begin(), writes.end()));
}

TEST_CASE("a replica with writes that the recovery lacks is not redundant, and stays while its group has no quorum") {
  Scene scene(3);
  scene.recover_elsewhere();
  scene.faults.release(scene.victim().id());
  scene.victim().start();
  REQUIRE(scene.fleet.run_until([&] { return cut_group_on(scene.victim()).has_value(); }, kPatience));
  scene.fleet.run_for(3s);
  const SetAsideReplica listed = cut_group_on(scene.victim()).value_or(SetAsideReplica());
  CHECK(!listed.is_redundant);

  SimulatedHost& survivor = scene.fleet.host(scene.voters.at(1));
  survivor.crash();
  scene.fleet.run_for(2s);
  CHECK(outcome_of_discard(scene, scene.victim(), listed.id).find("may be the last copy") != std::string::npos);
  survivor.start();
  REQUIRE(scene.clients.write(scene.victim(), kCutGroup));
  scene.fleet.run_for(1s);
  CHECK(outcome_of_discard(scene, scene.victim(), listed.id) == "done");
}

TEST_CASE("a replica that has no more than the survivor had is redundant") {
  Scene scene(3);
  for (const NodeId id : {scene.voters.at(0), scene.voters.at(2)}) scene.faults.hold_down(id, kLongOutage);
  scene.begin_recovery(scene.fleet.host(scene.voters.at(1)));
  REQUIRE(scene.fleet.run_until([&scene] { return scene.has_ended; }, kPatience));
  scene.victim().start();
  const auto is_redundant = [&] { return cut_group_on(scene.victim()).value_or(SetAsideReplica()).is_redundant; };
  CHECK(scene.fleet.run_until(is_redundant, kPatience));
}

}  // namespace libraft::testkit::placed
