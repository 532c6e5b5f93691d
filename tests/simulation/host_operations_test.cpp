// Operations of the placement in situations that few seeds reach, or whose effect no invariant bounds.
#include "core/members.hpp"
#include "host_scene.hpp"
#include "routing/replica_server.hpp"
#include "support/catch.hpp"
#include "unit/node/fake_runtime.hpp"

#include <algorithm>
#include <string>

namespace libraft::testkit::placed {
namespace {

bool has_removed(SimulatedHost& host, NodeId id) {
  return host.cluster()->placer().map().read(
      [id](const placement::ClusterMap& map) { return map.find(id)->state == placement::HostEntry::State::removed; });
}

/// Returns the reason of the failure, or "done".
std::string outcome_of(Scene& scene, SimulatedHost& host, const placement::Operation& operation) {
  std::string reason;
  host.cluster()->placer().run(operation, 2s, [&reason](const Expected<>& done) { reason = reason_or_done(done); });
  scene.fleet.run_until([&reason] { return !reason.empty(); }, kPatience);
  return reason;
}

}  // namespace

TEST_CASE("a host reports its full volume, and gets no replica") {
  Scene scene(4);
  const NodeId spare = *std::find_if(scene.fleet.started.begin(), scene.fleet.started.end(),
                                     [&scene](NodeId id) { return !placement::contains(scene.voters, id); });
  scene.fleet.host(spare).machine.disk.disk.fill(32u << 10);
  scene.fleet.run_for(3s);
  const placement::Move move{kCutGroup, scene.victim().id(), spare};
  const std::string reason = outcome_of(scene, scene.victim(), move);
  CAPTURE(reason);
  CHECK(reason.find("space") != std::string::npos);
  CHECK(scene.fleet.host(spare).status(kCutGroup).log_last == LogId{});
}

TEST_CASE("the removal of a host waits for a group that has moved to it unreported") {
  Scene scene(5);
  Fleet& fleet = scene.fleet;
  const NodeId target = *std::find_if(fleet.started.begin(), fleet.started.end(),
                                      [&scene](NodeId id) { return !placement::contains(scene.voters, id); });
  const auto leads = [&fleet](NodeId id) { return fleet.host(id).status(kCutGroup).role == Role::leader; };
  SimulatedHost& leader = fleet.host(*std::find_if(scene.voters.begin(), scene.voters.end(), leads));
  SimulatedHost& source = fleet.host(*std::find_if_not(scene.voters.begin(), scene.voters.end(), leads));
  scene.calls.ask(source, placement::Move{kCutGroup, source.id(), target});
  const auto has_moved = [&] {
    const Status status = leader.status(kCutGroup);
    return !core::is_member(status.configuration, source.id()) && status.configuration_at.index <= status.commit;
  };
  REQUIRE(fleet.run_until(has_moved, kPatience));
  for (const NodeId id : {leader.id(), target}) scene.faults.hold_down(id, kLongOutage);
  scene.calls.removed = {target};
  scene.calls.ask(source, placement::Remove{target});
  fleet.run_for(30s);
  CHECK_FALSE(has_removed(source, target));

  // The group has a quorum again only with the replica of that host.
  fleet.host(target).start();
  CHECK(fleet.run_until([&] { return has_removed(source, target); }, kPatience));
  CHECK(fleet.run_until([&] { return source.status(kCutGroup).leader.has_value(); }, kPatience));
}

TEST_CASE("a removed host that only others reach does not block the recovery of the placement") {
  Scene scene(5);
  scene.faults.hold_down({2}, kLongOutage);
  REQUIRE(scene.calls.complete(placement::Remove{{5}}));
  scene.fleet.run_for(2s);
  for (const NodeId id : {NodeId{3}, NodeId{4}}) scene.faults.hold_down(id, kLongOutage);
  scene.fleet.run_for(2s);
  scene.fleet.host({2}).start();  // with the old members
  scene.fleet.run_for(1s);
  scene.begin_recovery(scene.fleet.host({1}));
  CHECK(scene.fleet.run_until([&scene] { return scene.has_ended; }, kPatience));
}

TEST_CASE("a removed host that recovers the placement runs until it has handed over") {
  Scene scene(4);
  SimulatedHost& removed = scene.fleet.host({4});
  scene.calls.removed = {removed.id()};
  scene.calls.ask(scene.fleet.host({1}), placement::Remove{removed.id()});
  REQUIRE(scene.fleet.run_until([&] { return has_removed(removed, removed.id()); }, kPatience));
  for (const NodeId id : scene.fleet.started) scene.faults.hold_down(id, kLongOutage);
  removed.start();
  scene.fleet.run_for(1s);
  scene.begin_recovery(removed);
  REQUIRE(scene.fleet.run_until([&scene] { return scene.has_ended; }, kPatience));
  // On a slow disk, the greeting of the first other host is quicker than a change of members.
  removed.machine.runtime.slow_disk(30);
  scene.fleet.host({1}).start();
  bool has_stopped_as_voter = false;
  const auto has_stopped = [&] {
    const Configuration members = removed.status({}).configuration;
    has_stopped_as_voter = members.voters.size() == 1 && members.voters.front().id == removed.id();
    return removed.cluster()->placer().is_removed();
  };
  scene.fleet.run_until(has_stopped, 10s);
  CHECK_FALSE(has_stopped_as_voter);
  CHECK(outcome_of(scene, scene.fleet.host({1}), placement::Refresh{}) == "done");
}

TEST_CASE("a host takes nothing along when it leaves its own cluster for the real one") {
  Scene scene(3);
  Fleet& fleet = scene.fleet;
  fleet.expect_histories_everywhere();
  SimulatedHost& spare = fleet.host({4});
  spare.setup.members = {{spare.id(), fleet.site.addresses.at(spare.id())}};
  spare.setup.cluster_exists = false;
  spare.start();
  fleet.run_for(1s);
  REQUIRE(outcome_of(scene, spare, placement::Create{{{3}}}) == "done");
  // It has an open call, and a replica that has stored nothing yet.
  std::error_code ended;
  const placement::Operation endless = placement::Create{{{2}}};
  spare.machine.new_replicas_hang_until = scene.stage.now() + 8s;
  REQUIRE(outcome_of(scene, spare, placement::Create{{{2}}}) != "done");
  spare.cluster()->placer().run(endless, kPatience,
                                [&ended](const Expected<>& done) { ended = done.error_or(Failure()).error; });
  REQUIRE(spare.local()->store.replicas_of({2}).empty());
  spare.machine.new_replicas_hang_until = {};

  spare.give_way(fleet.host({1}).placement());
  REQUIRE(scene.calls.complete(scene.calls.addition_of(spare.id()), spare.id()));
  fleet.run_for(10s);
  CHECK(ended == errc::cancelled);
  CHECK(fleet.host({1}).cluster()->placer().map().copy()->groups.size() == 1);
  CHECK(spare.status({2}).state == NodeState::created);
}

TEST_CASE("the empty replica of a new group gets nothing from a stranger that lists its host") {
  Scene scene(3);
  Fleet& fleet = scene.fleet;
  fleet.expect_histories_everywhere();
  const Incarnation real = scene.victim().status(kCutGroup).configuration.founder;
  SimulatedHost& wiped = scene.victim();
  wiped.crash();
  fleet.site.meetings.allow_leaving(wiped.id());
  fleet.destroy_data([&wiped] { wiped.machine.disk.restore({}); });
  wiped.forget_replicas(true);
  wiped.setup.members = {{wiped.id(), fleet.site.addresses.at(wiped.id())}};
  scene.faults.split({wiped.id()}, kLongOutage);
  wiped.start();
  fleet.run_for(2s);
  scene.calls.ask(wiped, placement::Create{{kCutGroup}, 1});
  REQUIRE(fleet.run_until([&wiped] { return wiped.status(kCutGroup).state == NodeState::running; }, kPatience));
  fleet.site.ledger.expect_other_cluster(wiped.placement());
  wiped.crash();
  fleet.network.heal();
  wiped.start();
  const auto has_joined = [&] { return wiped.status(kCutGroup).configuration.founder == real; };
  CHECK_FALSE(fleet.run_until(has_joined, 5s));
  CHECK_FALSE(scene.stage.verdicts.has_violation());
}

TEST_CASE("the replica of a leader has stopped leading when its move begins, and takes no request while it leaves") {
  Scene scene(4);
  SimulatedHost& from = scene.fleet.host(scene.victim().status(kCutGroup).leader.value());
  const NodeId to = *std::find_if(scene.fleet.started.begin(), scene.fleet.started.end(),
                                  [&scene](NodeId id) { return !placement::contains(scene.voters, id); });
  const placement::Move move{kCutGroup, from.id(), to};
  scene.calls.ask(from, move);
  REQUIRE(scene.fleet.run_until([&] { return from.status(kCutGroup).configuration.goal.has_value(); }, kPatience));
  CHECK(from.status(kCutGroup).role == Role::follower);
  REQUIRE(
      scene.fleet.run_until([&] { return !from.status(kCutGroup).configuration.outgoing_voters.empty(); }, kPatience));
  struct Idle final : Job {
    void run() noexcept override {}
  } on_answers;
  test::FakeRuntime unused;
  routing::RouterSetup setup;
  setup.self = from.id();
  routing::ReplicaServer server(setup, from.cluster()->nodes(), unused, on_answers, {});
  REQUIRE(from.status(kCutGroup).leader.has_value());
  server.take({{to}, {.group = kCutGroup, .kind = host_rpc::Call::Kind::query}}, {});
  std::vector<routing::Served> answers;
  server.take_answers(answers);
  server.close();
  REQUIRE(answers.size() == 1);
  CHECK(answers.front().answer.error == errc::no_leader);
  CHECK_FALSE(answers.front().answer.is_absent);
  CHECK(outcome_of(scene, from, move) == "done");
}

TEST_CASE("a call that times out just after its cancellation reports the cancellation") {
  Scene scene(4);
  SimulatedHost& caller = scene.victim();
  for (const NodeId id : scene.fleet.started) {
    if (!placement::contains(scene.voters, id)) scene.faults.hold_down(id, kLongOutage);
  }
  std::error_code ended;
  placement::Placer& placer = caller.cluster()->placer();
  placer.run(placement::Remove{scene.voters.at(1)}, 10s,
             [&ended](const Expected<>& done) { ended = done.error_or(Failure()).error; });
  scene.fleet.run_for(2s);
  scene.calls.ask(scene.fleet.host(scene.voters.at(2)), placement::Cancel{});
  REQUIRE(scene.fleet.run_until([&placer] { return placer.map().copy()->cancelled != LogIndex{}; }, 2s));
  caller.machine.runtime.pause_until(scene.stage.now() + 10s);
  scene.fleet.run_for(12s);
  CHECK(ended == errc::cancelled);
}

TEST_CASE("a creation names the option that keeps its group from starting") {
  Scene scene(3);
  for (const NodeId id : scene.fleet.started) {
    HostSetup& setup = scene.fleet.host(id).setup;
    setup.adjust = [usual = setup.adjust](NodeOptions& options) {
      usual(options);
      if (options.group == GroupId{2}) options.core.election_timeout = options.core.heartbeat_interval;
    };
  }
  scene.faults.restart_all();
  scene.fleet.run_for(2s);
  CHECK_THAT(outcome_of(scene, scene.victim(), placement::Create{{{2}}}), test::contains_text("election_timeout"));
}

}  // namespace libraft::testkit::placed
