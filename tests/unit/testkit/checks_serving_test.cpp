// iS19: a new voter can serve.
#include "checks/serving_check.hpp"
#include "support/catch.hpp"
#include "unit/testkit/checks_stage.hpp"

using namespace libraft;
using namespace libraft::test;

TEST_CASE("a learner or a new disk that gets a vote before its state machine has caught up breaks iS19") {
  const NodeId id{GENERATE(3u, 4u)};
  const std::uint64_t restored = GENERATE(2u, 3u);
  const Incarnation disk{GENERATE(33u, 44u)};
  Recorded stage({kOne, kTwo, kThree});
  stage.commit(kOne, 3);
  stage.memory(kOne).reports_readiness = true;
  testkit::ServingCheck check(stage.ledger);
  CoreStart start;
  start.recovered.identity.incarnation = disk;
  check.on_core_started(id, {}, start, {});
  SnapshotMeta snapshot;
  snapshot.last = {{restored}, {1}};
  check.on_restored(id, snapshot);

  Configuration joint = stage.members;
  joint.outgoing_voters = joint.voters;
  joint.voters.back() = {id, "", {44}};
  stage.append(kOne, {Stage::members(4, 1, joint)});
  check.on_stepped(kOne, stage.cores.at(kOne));
  CHECK(stage.verdict() == (restored == 3 && disk == Incarnation{44} ? "" : "iS19"));
}
