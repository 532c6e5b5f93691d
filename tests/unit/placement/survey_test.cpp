// How the hosts rebuild a map that a recovery has taken back.
#include "placement/survey.hpp"

#include "base/descent.hpp"
#include "placement/survivors.hpp"
#include "planned_cluster.hpp"

#include <map>
#include <set>
#include <vector>

namespace libraft::placement {
namespace {

/// The map has group 1 on the hosts 1 to 3. Its replica on host 2 has gone on with the hosts 4 and 5.
struct OlderMap : Planned {
  OlderMap() {
    for (std::uint64_t id = 1; id <= 3; ++id) add_host(id);
    create(1);
    add_host(4);
    apply(NoteRecovery{{8}, {6}, true});
    Status& status = seen.status;
    status.identity.group = {1};
    status.identity.node = {2};
    status.state = NodeState::running;
    status.role = Role::leader;
    status.commit = {900};
    status.log_last = status.configuration_at = {{900}, {3}};
    status.configuration.voters = {{{2}, "host:2"}, {{4}, "host:4"}, {{5}, "host:5"}};
    set_history({7});
  }
  void set_history(Incarnation founder) { seen.founder = seen.status.configuration.founder = founder; }
  void rebuild() {
    const Survey survey = survey_of(map, seen);
    map.apply(survey.corrections, {++at}, kPlacementVersion);
    CHECK(survey_of(map, seen).corrections.empty());
  }

  SeenReplica seen;
  const Incarnation recovered = base::child_of({7}, base::Descent::recovery, {99});
};

}  // namespace

TEST_CASE_METHOD(OlderMap, "one step gives the map the history, the members and the hosts that it has missed") {
  set_history(recovered);
  SECTION("a recovery of the group") {
    CHECK(survey_of(map, seen).is_ahead);
  }
  SECTION("a recovery, and a change of members that is open") {
    seen.status.configuration.goal = Membership{seen.status.configuration.voters, {}};
  }
  SECTION("the spreading of a restored group") {
    apply(ReplaceGroup{{1}, {7}, recovered, {1}, 123});
  }
  rebuild();
  CHECK_FALSE(survey_of(map, seen).is_ahead);
  CHECK(first().state == GroupEntry::State::running);
  CHECK(first().founder == recovered);
  CHECK(first().members.voters == std::vector<NodeId>{{2}, {4}, {5}});
  CHECK(first().factor == 3);
  CHECK(map.find(NodeId{5})->address == "host:5");
}

TEST_CASE_METHOD(OlderMap, "a follower tells the map of a leader on a host that it lacks") {
  seen.status.role = Role::follower;
  seen.status.leader = NodeId{5};
  rebuild();
  CHECK(map.is_active({5}));
}

TEST_CASE_METHOD(OlderMap, "the survey takes nothing from another history or another cluster") {
  set_history(GENERATE(false, true) ? Incarnation{55} : recovered);
  seen.is_foreign = seen.founder == recovered;
  const Survey survey = survey_of(map, seen);
  CHECK_FALSE(survey.is_ahead);
  CHECK(survey.corrections.empty());
}

TEST_CASE_METHOD(OlderMap, "a host knows a deletion from its map or its records, unless a restore has followed") {
  using Histories = std::map<GroupId, Incarnation>;
  const auto all = [](GroupId) { return true; };
  const auto none = [](GroupId) { return false; };
  CHECK(deleted_histories(map, none).empty());
  CHECK(deleted_histories(map, all) == Histories{{{1}, {7}}});
  apply(DeleteGroup{{1}});
  CHECK(deleted_histories(map, none) == Histories{{{1}, {7}}});
  settle();
  apply(ReplaceGroup{{1}, {}, recovered, {1}, 123, 3});
  CHECK(deleted_histories(map, all).empty());
}

TEST_CASE("a recovery runs no remains of a group that a host knows to be deleted") {
  using Shown = host_rpc::Surveyed;
  const Incarnation other_placement = GENERATE(Incarnation{6}, Incarnation{66});
  Findings findings{.replicas = {}, .only_survivor = {1}};
  findings.replicas[{1}] = {{{0}, {}, {6}, {{5}, {1}}}, {{1}, {}, {7}, {{9}, {1}}}, {{2}, {}, {8}, {{9}, {1}}}};
  findings.replicas[{2}] = {{{0}, {}, other_placement, {{6}, {1}}},
                            {{1}, Shown::Condition::deleted, {7}},
                            {{2}, Shown::Condition::deleted, {88}}};
  std::set<GroupId> healthy;
  const std::vector<Choice> choices = choose_survivors(findings, healthy);
  REQUIRE(choices.size() == 3);
  CHECK(choices[0].deleted.size() == (other_placement == Incarnation{6} ? 2 : 0));
  CHECK(choices[1].survivor == NodeId{});
  CHECK(choices[1].reason.starts_with("Host 2 knows that it was deleted."));
  CHECK(choices[2].survivor == NodeId{1});  // another history has the id now
}

}  // namespace libraft::placement
