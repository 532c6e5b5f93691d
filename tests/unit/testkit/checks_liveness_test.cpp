// The rules about progress, for a cluster whose nodes were healed.
#include "checks/liveness_check.hpp"
#include "support/catch.hpp"
#include "unit/testkit/checks_stage.hpp"

using namespace libraft;
using namespace libraft::test;
using namespace std::chrono_literals;

TEST_CASE("iL1 and iL3: healed nodes must have a leader and the same state in time") {
  Stage stage;
  testkit::LivenessCheck liveness(stage.ledger);
  stage.ledger.verdicts.set_time(TimePoint(1s));
  liveness.begin({kOne, kTwo}, 1s);
  CHECK_FALSE(liveness.judge_leader());
  stage.ledger.verdicts.set_time(TimePoint(11s));
  CHECK_FALSE(liveness.judge_leader());
  CHECK(stage.verdict().empty());
  CHECK_FALSE(liveness.is_leader_overdue());
  SECTION("no leader") {
    stage.ledger.verdicts.set_time(TimePoint(12s));
    CHECK(liveness.is_leader_overdue());
    CHECK_FALSE(liveness.judge_leader());
    CHECK(stage.verdict() == "iL1");
  }
  SECTION("a leader that is not healed itself") {
    stage.set_scene();
    liveness.begin({kTwo, kThree}, 1s);
    CHECK(liveness.judge_leader());
    stage.set_term(kThree, 2, 0);
    CHECK_FALSE(liveness.judge_leader());
  }
  SECTION("a node that failed") {
    stage.set_scene();
    for (const NodeId id : {kOne, kTwo}) {
      stage.commit(id, 2);
      stage.memory(id).applying.applied = {2};
      stage.step(id);
    }
    CHECK(liveness.judge_even(0s));
    liveness.on_failed(kTwo, {});
    CHECK_FALSE(liveness.judge_even(0s));
    liveness.on_started(kTwo, 2);
    CHECK(liveness.judge_even(0s));
  }
  SECTION("a leader with all healed nodes in its term") {
    stage.set_scene();
    stage.ledger.verdicts.set_time(TimePoint(12s));
    CHECK(liveness.judge_leader());
    CHECK_FALSE(liveness.judge_even(0s));  // nothing is committed yet
    stage.ledger.verdicts.set_time(TimePoint(32s));
    CHECK_FALSE(liveness.judge_even(2s));
    CHECK(stage.verdict().empty());
    CHECK_FALSE(liveness.judge_even(0s));
    CHECK(stage.verdict() == "iL3");
  }
}

TEST_CASE("iL2: waiting operations must complete in time") {
  Stage stage;
  testkit::LivenessCheck liveness(stage.ledger);
  stage.ledger.verdicts.set_time(TimePoint(1s));
  liveness.begin({kOne}, 1s);
  CHECK_FALSE(liveness.judge_operations(TimePoint{}));
  CHECK(liveness.judge_operations(TimePoint(2s)));
  CHECK(liveness.judge_operations(kNever));
  stage.ledger.verdicts.set_time(TimePoint(22s));
  CHECK(liveness.judge_operations(TimePoint(2s)));
  CHECK(stage.verdict().empty());
  CHECK_FALSE(liveness.judge_operations(TimePoint{}));
  CHECK(stage.verdict() == "iL2");
}

TEST_CASE("iL6: healed nodes may elect a few leaders and one more for each crash") {
  Stage stage;
  testkit::LivenessCheck liveness(stage.ledger);
  liveness.begin({kOne, kTwo}, 1s);
  for (std::uint64_t term = 1; term <= 6; ++term) {
    stage.set_term(kOne, term, 1);
    stage.set_leader(kOne);
    liveness.on_stepped(kOne, stage.cores.at(kOne));
  }
  CHECK(liveness.elections() == 6);
  SECTION("without a crash") {
    CHECK_FALSE(liveness.judge_elections());
    CHECK(stage.verdict() == "iL6");
  }
  SECTION("with the crash of a node that is not healed") {
    liveness.on_crashed(kThree);
    CHECK_FALSE(liveness.judge_elections());
  }
  SECTION("with a crash") {
    liveness.on_crashed(kTwo);
    CHECK(liveness.judge_elections());
    CHECK(stage.verdict().empty());
  }
}

TEST_CASE("iL6: each healed node may hand over to a broken one twice") {
  Stage stage;
  testkit::LivenessCheck liveness(stage.ledger);
  liveness.begin({kOne, kTwo}, 1s);
  std::uint64_t term = 0;
  const auto take_over = [&] {
    stage.set_term(kThree, ++term, 3);
    stage.set_leader(kThree);
    stage.memory(kThree).preference.taken_over_in = Term{term};
    liveness.on_stepped(kThree, stage.cores.at(kThree));
  };
  while (term < 5) take_over();
  CHECK_FALSE(liveness.has_excused_elections());
  while (term < 5 + 2 * 4) take_over();
  CHECK(liveness.judge_elections());
  CHECK(liveness.has_excused_elections());
  take_over();
  CHECK_FALSE(liveness.judge_elections());
  CHECK(stage.verdict() == "iL6");
}

TEST_CASE("iL6: healed nodes may campaign in a limited number of terms") {
  Stage stage;
  testkit::LivenessCheck liveness(stage.ledger);
  liveness.begin({kOne, kTwo}, 1s);
  std::uint64_t term = 0;
  const auto campaign = [&](NodeId node) {
    stage.set_term(node, ++term, node.value);
    stage.memory(node).role = core::Candidate{};
    stage.step(node);
    liveness.on_stepped(node, stage.cores.at(node));
    liveness.on_stepped(node, stage.cores.at(node));  // again in the same term
  };
  for (int i = 0; i < 10; ++i) campaign(kOne);
  for (int i = 0; i < 10; ++i) campaign(kTwo);
  SECTION("four terms for each of five elections") {
    CHECK(liveness.judge_elections());
    CHECK(stage.verdict().empty());
  }
  SECTION("terms of a node that is not healed do not count") {
    for (int i = 0; i < 100; ++i) campaign(kThree);
    stage.set_term(kOne, term, 0);
    liveness.on_stepped(kOne, stage.cores.at(kOne));
    CHECK(liveness.judge_elections());
  }
  SECTION("one term more") {
    campaign(kOne);
    CHECK_FALSE(liveness.judge_elections());
    CHECK(stage.verdict() == "iL6");
  }
  SECTION("one term more after the crash of a healed node") {
    campaign(kOne);
    liveness.on_crashed(kTwo);
    CHECK(liveness.judge_elections());
  }
}

TEST_CASE("iL6: the cluster is steady only after some time without elections") {
  Stage stage;
  testkit::LivenessCheck liveness(stage.ledger);
  liveness.begin({kOne, kTwo}, 1s);
  stage.ledger.verdicts.set_time(TimePoint(6s));
  CHECK_FALSE(liveness.judge_steadiness());
  CHECK(stage.verdict().empty());
  SECTION("no more elections") {
    stage.ledger.verdicts.set_time(TimePoint(6s + 1ms));
    CHECK(liveness.judge_steadiness());
    CHECK(stage.verdict().empty());
  }
  SECTION("one election after the other") {
    for (std::uint64_t term = 1; term <= 6; ++term) {
      stage.set_term(kOne, term, 1);
      stage.set_leader(kOne);
      liveness.on_stepped(kOne, stage.cores.at(kOne));
    }
    static_cast<void>(liveness.judge_steadiness());
    CHECK(stage.verdict() == "iL6");
  }
}

TEST_CASE("iL4: a change of members must complete in time") {
  Recorded stage({kOne, kTwo, kThree});
  stage.commit(kOne, 3);
  testkit::LivenessCheck liveness(stage.ledger);
  liveness.begin({kOne, kTwo, kThree}, 1s);
  CHECK(liveness.judge_members(0s));
  SECTION("a goal that is not reached") {
    Configuration changing = stage.members;
    changing.goal = Membership{{{kOne, ""}}, {}};
    stage.change(4, changing);
  }
  SECTION("outgoing voters that do not leave") {
    Configuration joint = stage.members;
    joint.outgoing_voters = stage.members.voters;
    stage.change(4, joint);
  }
  SECTION("a lost disk that is not replaced") {
    stage.lose_disk(kThree, {33});
  }
  CHECK_FALSE(liveness.judge_members(0s));
  CHECK(stage.verdict().empty());
  stage.ledger.verdicts.set_time(TimePoint(31s));
  CHECK_FALSE(liveness.judge_members(2s));
  CHECK(stage.verdict().empty());
  CHECK_FALSE(liveness.judge_members(0s));
  CHECK(stage.verdict() == "iL4");
}

TEST_CASE("iL9: a removed node must stop campaigning") {
  Recorded stage({kOne, kTwo, kThree});
  Configuration fewer;
  fewer.voters = {stage.members.voters[0], stage.members.voters[1]};
  stage.commit(kOne, 3);
  stage.change(4, fewer);
  testkit::LivenessCheck liveness(stage.ledger);
  liveness.begin({kOne, kTwo, kThree}, 1s);
  const auto campaign = [&](NodeId id) {
    stage.memory(id).role = core::PreCandidate{};
    liveness.on_stepped(id, stage.cores.at(id));
  };
  stage.ledger.verdicts.set_time(TimePoint(9s));
  SECTION("a member may campaign") {
    campaign(kTwo);
    CHECK(liveness.judge_removed());
  }
  SECTION("the removed node stops in time") {
    campaign(kThree);
    CHECK_FALSE(liveness.judge_removed());
    stage.ledger.verdicts.set_time(TimePoint(13s));
    CHECK(liveness.judge_removed());
    CHECK(stage.verdict().empty());
  }
  SECTION("the removed node does not stop") {
    stage.ledger.verdicts.set_time(TimePoint(11s));
    campaign(kThree);
    CHECK_FALSE(liveness.judge_removed());
    CHECK(stage.verdict() == "iL9");
  }
}

TEST_CASE("only members need to reach the same state") {
  Recorded stage({kOne, kTwo, kThree});
  Configuration fewer;
  fewer.voters = {stage.members.voters[0], stage.members.voters[1]};
  stage.change(4, fewer);
  for (const NodeId id : {kOne, kTwo}) {
    stage.memory(id).applying.commit = stage.memory(id).applying.handed_out = stage.memory(id).applying.applied = {4};
    stage.step(id);
  }
  testkit::LivenessCheck liveness(stage.ledger);
  liveness.begin({kOne, kTwo, kThree}, 1s);
  CHECK(liveness.is_even());
  stage.memory(kTwo).log.append(Entries({Stage::entry(5, 1)}));
  stage.step(kTwo);
  CHECK_FALSE(liveness.is_even());
}
