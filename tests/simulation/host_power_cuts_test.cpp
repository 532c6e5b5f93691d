// Cuts the power of a host at each file call of the steps that create, delete or replace data. The host is the one that
// ships, in a simulated cluster.
#include "checks/invariant_names.hpp"
#include "host_scene.hpp"
#include "support/catch.hpp"
#include "support/slow_build.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <set>

namespace libraft::testkit::placed {
namespace {

struct Step {
  std::uint64_t founders = 3;
  std::function<void(Scene&)> begin;
  std::function<bool(Scene&)> has_ended;
  bool keeps_writes = true;  ///< on the victim itself
};

/// Returns the number of cuts.
std::uint64_t cut_each_call(const Step& step) {
  const std::uint64_t stride = test::is_full_run() ? 1 : test::kIsSlowBuild ? 47 : 7;
  for (std::uint64_t call = 0;; call += stride) {
    Scene scene(step.founders);
    SimulatedHost& victim = scene.victim();
    step.begin(scene);
    const std::set<std::uint64_t> before = scene.writes_of_victim();
    victim.machine.disk.disk.power_off_at(call);
    const bool has_ended = scene.fleet.run_until([&] { return !victim.is_up() || step.has_ended(scene); }, kPatience);
    const bool is_cut = !victim.is_up();
    victim.machine.disk.disk.forget_faults();
    victim.start();
    scene.fleet.run_until([&] { return victim.is_member(); }, kPatience);
    const std::set<std::uint64_t> after = scene.writes_of_victim();
    const bool has_kept = std::includes(after.begin(), after.end(), before.begin(), before.end());
    run_ending({scene.fleet, scene.faults, scene.calls, scene.recoveries, scene.clients}, {.recovery = true});

    const BrokenRule broken = scene.stage.verdicts.first().value_or(BrokenRule());
    scene.stage.waivers.erase(Waiver::history_unchecked);
    INFO("the power fails at call " << call << ". " << with_invariant_name(broken.invariant) << ": "
                                    << broken.sentence);
    REQUIRE(broken.invariant.empty());
    REQUIRE(has_ended);
    REQUIRE(before.size() >= 10);
    REQUIRE((has_kept || !step.keeps_writes));
    REQUIRE(scene.stage.waivers.empty());
    if (!is_cut) return call;
  }
}

}  // namespace

TEST_CASE("a power failure at any file call loses nothing while a host creates a replica") {
  const auto begin = [](Scene& scene) { scene.calls.create(scene.victim(), {2}); };
  const auto has_ended = [](Scene& scene) { return scene.victim().status({2}).commit != LogIndex{}; };
  CHECK(cut_each_call({3, begin, has_ended}) > 10);
}

TEST_CASE("a power failure at any file call loses nothing while a host deletes a replica that has moved away") {
  const auto begin = [](Scene& scene) {
    const NodeId to{1 + 2 + 3 + 4 - scene.voters.at(0).value - scene.voters.at(1).value - scene.voters.at(2).value};
    scene.calls.ask(scene.fleet.host(to), placement::Move{kCutGroup, scene.victim().id(), to});
  };
  const auto has_ended = [](Scene& scene) { return scene.victim().local()->store.replicas_of(kCutGroup).empty(); };
  CHECK(cut_each_call({4, begin, has_ended, false}) > 10);
}

TEST_CASE("a power failure at any file call loses nothing while a host sets its replicas aside") {
  const auto begin = [](Scene& scene) {
    scene.recover_elsewhere();
    scene.victim().start();
  };
  CHECK(cut_each_call({3, begin, [](Scene& scene) { return scene.set_aside() == 2; }}) > 100);
}

TEST_CASE("a power failure at any file call loses nothing while a host saves a replica that is set aside") {
  const auto begin = [](Scene& scene) {
    scene.recover_elsewhere();
    scene.victim().start();
    scene.fleet.run_until([&scene] { return scene.set_aside() == 2; }, kPatience);
    scene.calls.save(scene.victim(), scene.victim().local()->records.set_aside().listed().back().id, false);
  };
  CHECK(cut_each_call({3, begin, [](Scene& scene) { return scene.stage.marks.contains("placed_replica_saved"); }}) >
        50);
}

TEST_CASE("a power failure at any file call loses nothing while a host restores a group over its replica") {
  const auto begin = [](Scene& scene) {
    scene.calls.back_up(scene.victim(), kCutGroup);
    scene.fleet.run_for(300ms);
    scene.write(scene.victim(), 2);
    for (const NodeId id : {scene.voters.at(1), scene.voters.at(2)}) scene.faults.hold_down(id, kLongOutage);
    scene.fleet.run_for(1s);
    scene.calls.restore(scene.victim(), kCutGroup,
                        [&scene](const Expected<>& done) { scene.has_ended = done.has_value(); });
  };
  CHECK(cut_each_call({5, begin, [](Scene& scene) { return scene.has_ended; }}) > 50);
}

TEST_CASE("a power failure at any file call loses nothing while a host recovers the placement and a group") {
  const auto begin = [](Scene& scene) {
    for (const NodeId id : {scene.voters.at(1), scene.voters.at(2)}) scene.faults.hold_down(id, kLongOutage);
    scene.begin_recovery(scene.victim());
  };
  CHECK(cut_each_call({3, begin, [](Scene& scene) { return scene.has_ended; }}) > 100);
}

TEST_CASE("a power failure does not undo a record that a killed process has left, and that the next one has used") {
  const std::uint64_t stride = test::is_full_run() ? 1 : test::kIsSlowBuild ? 47 : 7;
  for (std::uint64_t call = 0;; call += stride) {
    Scene scene(3);
    SimulatedHost& victim = scene.victim();
    scene.recover_elsewhere();
    victim.start();
    victim.machine.disk.disk.power_off_at(call);
    // Before the fleet can end the process in another way.
    while (!victim.machine.disk.disk.has_lost_power() && scene.set_aside() != 2) scene.stage.heap.run_next();
    if (!victim.machine.disk.disk.has_lost_power()) break;
    victim.crash(Unsynced::kept);
    victim.start();
    REQUIRE(scene.fleet.run_until([&victim] { return victim.is_member(); }, kPatience));
    for (const PendingChange& change : victim.machine.disk.disk.files().pending()) {
      CAPTURE(call, change.path);
      CHECK_FALSE(change.path.ends_with(".record"));
    }
  }
}

}  // namespace libraft::testkit::placed
