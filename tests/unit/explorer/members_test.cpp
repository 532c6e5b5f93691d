// Changes of the members in the explorer: the model of the configurations, its rules, and searches with a change.
#include "support/catch.hpp"

#include "explorer/bounds.hpp"

using namespace libraft;
using namespace libraft::testkit::explore;

namespace {

/// Nodes 1 and 2 are the voters, and a change makes node 3 the only one.
Shape replacing() {
  Shape shape;
  shape.voters = 2;
  shape.newcomers = 1;
  shape.goal = 1;
  return shape;
}

/// Node 1 leads, and can be asked for the change. There is no second election.
Start start_of_change() {
  Start start;
  start.shape = replacing();
  start.script = find_bound("elected")->starts.back().script;
  start.limits.term_max = 1;
  start.limits.proposals = start.limits.crashes = 0;
  start.limits.changes = 1;
  return start;
}

// The log "no-op, goal, joint, changed" of term 1, and its parts.
constexpr PackedLog kChanged{0x1f1e1d10};
const PackedLog kJoint = kChanged.prefix(3);
const PackedLog kGoal = kChanged.prefix(2);
const PackedLog kOld = kChanged.prefix(1);

}  // namespace

TEST_CASE("a packed log keeps the configurations of a change") {
  const Shape shape = replacing();
  PackedLog copy;
  for (std::size_t index = 1; index <= kChanged.size(); ++index) copy.append(packed(entry_at(shape, kChanged, index)));
  CHECK(copy == kChanged);
  const std::vector<Peer> old_voters{{{1}, {}}, {{2}, {}}};
  const std::vector<Peer> new_voters{{{3}, {}}};
  const Membership goal{new_voters, {}};
  const Versions versions{kOldestClusterVersion, 0};
  CHECK(configuration_of(shape, {1}, kOld) == Configuration{old_voters, {}, {}, {}, {}, versions});
  CHECK(configuration_of(shape, {3}, kOld) == Configuration{});
  CHECK(configuration_of(shape, {3}, kGoal) ==
        Configuration{old_voters, {}, new_voters, goal, {}, versions, {}, {{3}}});
  CHECK(configuration_of(shape, {3}, kJoint) == Configuration{new_voters, old_voters, {}, goal, {}, versions});
  CHECK(configuration_of(shape, {3}, kChanged) == Configuration{new_voters, {}, {}, {}, {}, versions});
}

TEST_CASE("a joint quorum is a majority of the old and of the new voters") {
  const Shape shape = replacing();
  constexpr std::uint32_t kOldVoters = 3, kNewVoter = 4;
  for (const PackedLog log : {kOld, kGoal}) {
    CHECK(is_quorum(shape, log, kOldVoters));
    CHECK_FALSE(is_quorum(shape, log, 1 | kNewVoter));
  }
  CHECK(is_quorum(shape, kJoint, kOldVoters | kNewVoter));
  CHECK_FALSE(is_quorum(shape, kJoint, kOldVoters));
  CHECK_FALSE(is_quorum(shape, kJoint, kNewVoter));
  CHECK(is_quorum(shape, kChanged, kNewVoter));
  CHECK_FALSE(is_quorum(shape, kChanged, kOldVoters));
}

TEST_CASE("a search with a change reaches its end, and the new member leads") {
  Start start = start_of_change();
  start.limits.term_max = 2;
  Catalogue catalogue(start.shape, {});
  const SearchResult result = explore(catalogue, start, {});
  CHECK(result.is_complete);
  CHECK_FALSE(result.violation);
  bool has_led = false;
  for (NodeKey key = 0; key < catalogue.nodes(); ++key) {
    const NodeView& node = catalogue.view(key);
    has_led = has_led ||
              (node.id == 3 && node.role == Role::leader && node.log.prefix(4) == kChanged && node.commit == node.last);
  }
  CHECK(has_led);
}

TEST_CASE("states with equal digests have equal successors during a change") {
  Catalogue::Options options;
  options.checks_digests = true;
  Start start = start_of_change();
  start.limits.term_max = 2;
  start.limits.crashes = 1;
  Catalogue catalogue(start.shape, options);
  SearchLimits search_limits;
  search_limits.depth_max = 20;
  CHECK_FALSE(explore(catalogue, start, search_limits).violation);
  CHECK(catalogue.mismatches() == std::vector<std::string>{});
  CHECK(catalogue.nodes() > 500);
}

TEST_CASE("explorer: a configuration that does not wait for the one before is reported") {
  Start start = start_of_change();
  start.script.push_back({ScriptLine::Action::happen, Happening::change_members, 1, 0});
  start.script.push_back({ScriptLine::Action::settle, Happening::deliver, 1, 2});
  start.script.push_back({ScriptLine::Action::settle, Happening::deliver, 1, 3});
  // The next reply says that node 3 has applied its log.
  start.script.push_back({ScriptLine::Action::happen, Happening::heartbeat_due, 1, 0});
  start.script.push_back({ScriptLine::Action::settle, Happening::deliver, 1, 3});
  Catalogue catalogue(start.shape, {});
  World world = scripted(catalogue, start).world;
  REQUIRE(catalogue.view(world.nodes[0]).log == kJoint);
  REQUIRE(world.committed == kGoal);
  CHECK(check(catalogue, world, world.nodes[0], 0, {}) == nullptr);
  world.committed = kOld;
  CHECK(std::string(check(catalogue, world, world.nodes[0], 0, {})) ==
        "iS12: the members change only when the configuration before is committed");
}
