// The bounds with faults of disks: their scripts cause the faults, and the model tells apart what goes on differently.
#include "support/catch.hpp"

#include "explorer/bounds.hpp"

using namespace libraft;
using namespace libraft::testkit::explore;

TEST_CASE("after a torn write and a restart, only the metadata keep the suspicion") {
  const Start& start = find_bound("torn-writes")->starts.at(0);
  Catalogue catalogue(start.shape, {});
  const World world = scripted(catalogue, start).world;
  const NodeModel& node = catalogue.model(world.nodes[0]);
  CHECK(world.committed == PackedLog{0x212010});
  CHECK(node.disk().log == PackedLog{0x2010});
  CHECK_FALSE(node.disk().is_torn);
  CHECK(node.view().suspects_loss);
}

TEST_CASE("a heartbeat names a committed entry that the follower has acknowledged and lost") {
  const Start& start = find_bound("torn-writes")->starts.at(0);
  Catalogue catalogue(start.shape, {});
  NodeModel leader = catalogue.model(scripted(catalogue, start).world.nodes[1]);
  REQUIRE(leader.core().progress().at(0).match == LogIndex{});
  const Outcome outcome = leader.happen(Happening::heartbeat_due, 0, nullptr);
  REQUIRE(outcome.sent.at(0).route.to == NodeId{1});
  CHECK(std::get<AppendEntries>(outcome.sent.at(0).body).commit == LogIndex{3});
}

TEST_CASE("a complete search that misses its faults is reported") {
  Start start = find_bound("torn-writes")->starts.at(1);
  start.limits.faults = 0;
  start.limits.term_max = 1;
  Catalogue catalogue(start.shape, {});
  const SearchResult result = explore(catalogue, start, {});
  REQUIRE(result.violation);
  CHECK(result.violation->rule == "coverage: a disk loses a committed entry");
}

TEST_CASE("states with equal hashes have equal successors while the patience runs") {
  for (const Start& start : find_bound("patience")->starts) {
    Catalogue catalogue(start.shape, {.checks_digests = true});
    SearchLimits limits;
    limits.depth_max = 9;
    CHECK_FALSE(explore(catalogue, start, limits).violation);
    CHECK(catalogue.mismatches().empty());
    CHECK(catalogue.nodes() > 100);
  }
}

TEST_CASE("a voter is away only while a quorum answers, and until it shows the lost entry") {
  constexpr LogId kLost{{2}, {2}};
  const auto pre_vote = [](std::uint64_t from, LogId last) {
    Message message;
    message.route.from = {from};
    message.body = PreVote{{3}, last};
    return message;
  };
  Absence absence;
  const auto wait = [&] {
    for (int i = 0; i < kPatienceTicks; ++i) absence.tick();
    absence.on_message(pre_vote(3, {{1}, {1}}), kLost);
  };
  wait();
  CHECK(absence.absent() == 0);
  wait();
  CHECK(absence.absent() == 0b111);
  absence.on_message(pre_vote(2, kLost), kLost);
  CHECK(absence.absent() == 0b101);
}

TEST_CASE("states with equal hashes have equal successors while nodes become quiescent and wake") {
  for (const Start& start : find_bound("quiescence")->starts) {
    INFO(start.name);
    Catalogue catalogue(start.shape, {.checks_digests = true});
    const World idle = scripted(catalogue, start).world;
    for (std::size_t i = 0; i < start.shape.size(); ++i) CHECK(catalogue.view(idle.nodes.at(i)).is_quiescent);
    SearchLimits limits;
    limits.depth_max = 9;
    CHECK_FALSE(explore(catalogue, start, limits).violation);
    CHECK(catalogue.mismatches().empty());
  }
}
