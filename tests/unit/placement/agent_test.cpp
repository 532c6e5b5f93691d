// The agent of host 1, without nodes: the test supplies the status of its replica of group 1.
#include "placement/agent.hpp"

#include "placement/survey.hpp"
#include "support/catch.hpp"

#include <libraft/error.hpp>

#include <array>
#include <chrono>
#include <set>
#include <utility>
#include <vector>

namespace libraft::placement {
namespace {

constexpr std::chrono::seconds kAgentPatience{20};

struct OneReplica {
  OneReplica() {
    entry.state = GroupEntry::State::running;
    entry.members = {{{1}, {2}, {3}}};
    entry.founder = replica.configuration.founder = {7};
    entry.seen_at = {10};
    entry.revision = {1};
    replica.identity.group = {1};
    replica.identity.node = {1};
    replica.state = NodeState::running;
    replica.term = {2};
    replica.commit = {5};
    replica.log_last = {{5}, {2}};
    for (const NodeId id : entry.members.voters) replica.configuration.voters.push_back({id, "host"});
  }

  Steps round(Duration later = {}) {
    now += later;
    map.groups.put({1}, entry);
    const std::array groups{GroupId{1}};
    Agent::Seen seen{replica, replica.configuration.founder, is_quarantined, false, awaits_cluster, is_busy};
    const Survey survey = survey_of(map, seen);
    seen.is_ahead = survey.is_ahead;
    Steps steps = agent.decide(map, {groups, [&seen](GroupId) { return seen; }, [](GroupId) { return false; }, now,
                                     &placement, true, unreachable, is_placement_new});
    steps.commands.insert(steps.commands.begin(), survey.corrections.begin(), survey.corrections.end());
    return steps;
  }

  Agent agent{JoinHost{{1}, {}, 10}, kAgentPatience};
  ClusterMap map;
  GroupEntry entry;  // each round puts it into the map
  Status replica;
  Status placement;
  bool is_placement_new = false;
  bool is_quarantined = false;
  bool awaits_cluster = false;
  bool is_busy = false;
  std::set<NodeId> unreachable;
  TimePoint now;
};

}  // namespace

TEST_CASE_METHOD(OneReplica, "a leader confirms its term for each target before it changes the members") {
  replica.role = Role::leader;
  entry.target = {{{1}, {2}, {4}}};
  const auto confirms_first = [this] {
    const Steps before = round();
    agent.on_confirmed({1});
    const Steps after = round();
    return before.changes.empty() && before.confirmations.size() == 1 && after.changes.size() == 1;
  };
  CHECK(confirms_first());
  entry.revision = {2};
  CHECK(confirms_first());
  replica.term = {4};
  CHECK(confirms_first());
}

TEST_CASE_METHOD(OneReplica,
                 "a replica that waits for a history which the map lacks asks again if all voters can answer") {
  entry.state = GroupEntry::State::founding;
  entry.founder = replica.configuration.founder = {};
  replica.log_last = {};
  awaits_cluster = true;
  unreachable = {{3}};
  CHECK(round().creations.empty());
  CHECK(round(kAgentPatience).creations.empty());
  unreachable.clear();
  CHECK(round().creations.empty());
  const Steps steps = round(kAgentPatience);
  REQUIRE(steps.creations.size() == 1);
  CHECK(steps.creations.front().is_restart);
  CHECK(steps.creations.front().founders.size() == 3);
  CHECK(round().creations.empty());
  entry.state = GroupEntry::State::running;
  CHECK(round(kAgentPatience).creations.empty());
}

TEST_CASE_METHOD(OneReplica, "a group with addresses from before a move of this host gives the map none of them") {
  const bool has_moved = GENERATE(false, true);
  map.hosts[{1}] = {.address = has_moved ? "copy" : "host", .has_moved = true};
  entry.members = {{{1}}};
  replica.role = Role::leader;
  replica.leader = NodeId{1};
  replica.commit = {11};
  replica.configuration_at = replica.log_last = {{11}, {2}};
  map.apply(round().commands, {2}, kPlacementVersion);
  REQUIRE(map.find(NodeId{3}) != nullptr);
  CHECK(map.find(NodeId{3})->address == (has_moved ? "" : "host"));
}

TEST_CASE_METHOD(OneReplica, "a recovered group that has grown behind the map reports its members during a change") {
  entry.state = GroupEntry::State::recovering;
  entry.members = {{{1}}};
  entry.seen_at = {};
  replica.role = Role::leader;
  Configuration& members = replica.configuration;
  members.goal = Membership{members.voters, {}};
  members.learners = {members.voters.back()};
  members.voters.pop_back();
  replica.configuration_at = {{6}, {2}};
  CHECK(round().commands.empty());
  replica.commit = {6};
  const Steps steps = round();
  map.apply(steps.commands, {2}, kPlacementVersion);
  CHECK(map.find(GroupId{1})->state == GroupEntry::State::running);
  CHECK(map.find(GroupId{1})->members == ReplicaSet{{{1}, {2}}, {{3}}});
}

TEST_CASE_METHOD(OneReplica, "the only voter of the placement group ends a quarantine when another host follows it") {
  entry.members = {{{1}}};
  replica.configuration.voters.resize(1);
  is_quarantined = true;
  placement.identity.node = {1};
  placement.role = Role::leader;
  placement.configuration.voters = {{{1}, "host"}};
  placement.progress.emplace_back().id = {2};
  for (const std::uint64_t id : {1u, 2u}) map.hosts[{id}] = {};
  const Steps alone = round();
  CHECK(alone.admissions.empty());
  CHECK(alone.removals.empty());
  CHECK(alone.is_waiting);
  CHECK(alone.may_be_outdated);
  SECTION("the other host acknowledges an entry") {
    placement.progress.front().match = {3};
  }
  SECTION("the other host is removed") {
    map.hosts[{2}].state = HostEntry::State::removed;
  }
  SECTION("the placement group has other voters") {
    placement.configuration.voters.push_back({{2}, "host"});
  }
  SECTION("the operator has just recovered the placement group") {
    is_placement_new = true;
  }
  const Steps confirmed = round();
  CHECK(confirmed.admissions == std::vector{GroupId{1}});
  CHECK_FALSE(confirmed.may_be_outdated);
}

TEST_CASE_METHOD(OneReplica, "an old replica stays if it has the held entry, or may continue an earlier one") {
  for (const std::uint64_t id : {1u, 5u}) map.hosts[{id}] = {};
  entry.members = {{{2}, {3}, {4}}};
  entry.leavers = {{1}, {5}};
  entry.held_from = {2};
  replica.applied = {5};
  CHECK(round().removals.empty());
  replica.log_start = {{3}, {2}};
  CHECK(round().removals.size() == 1);
  entry.leavers = {{5}, {1}};
  CHECK(round().removals.empty());
  entry.held_from = {6};
  CHECK(round().removals.size() == 1);
}

TEST_CASE_METHOD(OneReplica, "a leader tries once to hand over before it moves its own replica") {
  replica.role = Role::leader;
  entry.target = {{{2}, {3}, {4}}};
  entry.leader = {4};
  for (const std::uint64_t id : {2u, 3u, 4u}) {
    replica.progress.emplace_back().id = {id};
    replica.progress.back().availability = id == 2 ? Availability::applying : Availability::available;
  }
  CHECK(round().transfers.empty());
  agent.on_confirmed({1});
  const Steps first = round();
  CHECK(first.transfers == std::vector{std::pair(GroupId{1}, NodeId{3})});
  CHECK(first.changes.empty());
  const Steps second = round();
  CHECK(second.transfers.empty());
  REQUIRE(second.changes.size() == 1);

  replica.configuration.goal = second.changes.front().goal;
  replica.term = {4};
  CHECK(round().confirmations.size() == 1);
  agent.on_confirmed({1});
  CHECK(round().transfers.empty());
}

TEST_CASE_METHOD(OneReplica, "a host sets a replica from an older disk aside when no leader has claimed it for long") {
  entry.members = {{{2}, {3}, {4}}};
  CHECK(round().removals.empty());
  replica.leader = NodeId{2};
  CHECK(round(kAgentPatience).removals.empty());
  replica.leader.reset();
  CHECK(round(kAgentPatience).removals.empty());
  CHECK(round(kAgentPatience).removals.size() == 1);
  replica.log_last.index = entry.seen_at;  // it may know more than the map
  CHECK(round(kAgentPatience).removals.empty());
  replica.configuration.voters.front().id = {4};  // it has the entry that removes it, and never learns of the commit
  replica.configuration_at = replica.log_last;
  CHECK(round().removals.empty());
  const Steps steps = round(kAgentPatience);
  REQUIRE(steps.removals.size() == 1);
  CHECK(steps.removals.front().verdict.fate == Fate::set_aside);
}

TEST_CASE_METHOD(OneReplica, "a host removes a replica that waits for a repair only if it has left its group") {
  replica.repair = "waits for a peer";
  replica.configuration = {};
  if (GENERATE(false, true)) replica.configuration.founder = entry.founder;  // the damage may hide the history
  CHECK(round().removals.empty());
  CHECK(round(kAgentPatience).removals.empty());
  entry.members = {{{2}, {3}, {4}}};
  CHECK(round().removals.empty());
  CHECK(round(kAgentPatience).removals.empty());
  entry.leavers = {{1}};
  CHECK(round().removals.empty());
  CHECK(round(kAgentPatience).removals.size() == 1);
}

TEST_CASE_METHOD(OneReplica, "a failed replica starts again only if its volume was full, or it has never served") {
  replica.state = NodeState::failed;
  replica.failure = Failure{errc::state_machine_failed, "it has thrown"};
  replica.applied = {5};
  CHECK(round().creations.empty());
  SECTION("its volume was full") {
    replica.failure = Failure{errc::no_space, "the storage could not be formatted"};
  }
  SECTION("a move is adding it") {
    entry.target = std::exchange(entry.members, {{{2}, {3}, {4}}});
  }
  SECTION("it could not restore its first snapshot") {
    replica.snapshot = replica.log_last;
    replica.applied = {};
  }
  CHECK(round().creations.size() == 1);
}

TEST_CASE_METHOD(OneReplica, "of the leavers that could have gone on together, the first one keeps its data") {
  for (std::uint64_t id = 1; id <= 5; ++id) map.hosts[{id}] = {};
  entry.members = {{{3}, {4}, {5}}};
  entry.leavers = {{1}, {2}};
  const auto fate = [this](Duration later = {}) {
    const Steps steps = round(later);
    return steps.removals.empty() ? Fate::stays : steps.removals.front().verdict.fate;
  };
  CHECK(fate() == Fate::stays);
  SECTION("the other one stays away") {
    CHECK(fate(kAgentPatience) == Fate::forked);
  }
  SECTION("the other one has been judged") {
    entry.leavers = {{1}};
    CHECK(fate() == Fate::deleted);
  }
  SECTION("the other one is lost with its host") {
    entry.leavers = {{1}};
    map.hosts[{2}].state = HostEntry::State::removed;
    CHECK(fate(kAgentPatience) == Fate::forked);
  }
  SECTION("they go on right now") {
    entry.leavers = {{1}};
    replica.leader = NodeId{2};
    CHECK(fate() == Fate::forked);
  }
}

TEST_CASE_METHOD(OneReplica, "a leader takes no step while its confirmation is open, and keeps the result") {
  replica.role = Role::leader;
  entry.target = {{{1}, {2}, {4}}};
  CHECK(round().confirmations.size() == 1);
  is_busy = true;
  const Steps waiting = round();
  CHECK((waiting.confirmations.empty() && waiting.changes.empty()));
  agent.on_confirmed({1});
  is_busy = false;
  CHECK(round().changes.size() == 1);
}

TEST_CASE_METHOD(OneReplica, "a replica that waits for space to start stays, unless the placement has moved it") {
  replica.state = NodeState::starting;
  replica.impairment = Impairment::no_space;
  replica.configuration = {};
  const Steps waiting = round();
  CHECK((waiting.removals.empty() && waiting.creations.empty()));
  entry.members = {{{2}, {3}, {4}}};
  entry.leavers = {{1}};
  CHECK(round().removals.at(0).verdict.fate == Fate::set_aside);
  replica.impairment = Impairment::none;
  CHECK(round().removals.empty());
}

TEST_CASE_METHOD(OneReplica, "a leader cancels a stuck move only if the operator cannot complete it") {
  replica.configuration_at = {next(entry.seen_at), {2}};
  replica.role = Role::leader;
  using State = GroupEntry::State;
  entry.state = GENERATE(State::running, State::founding, State::recovering, State::restoring);
  Configuration& members = replica.configuration;
  members.learners = {{{4}, "host"}};
  members.goal = Membership{{{{1}, "host"}, {{2}, "host"}, {{4}, "host"}}, {}};
  CHECK(round().changes.empty());
  CHECK(round(kAgentPatience).changes.empty());
  SECTION("a recovered map may have missed it") {
    map.lineage.founder = {9};
  }
  SECTION("a rolled-back disk has brought it back") {
    replica.configuration_at.index = entry.seen_at;
  }
  SECTION("its new host was removed") {
    map.hosts[{4}].state = HostEntry::State::removed;
  }
  CHECK(round().changes.empty());
  const Steps steps = round(kAgentPatience);
  REQUIRE(steps.changes.size() == 1);
  CHECK(replica_set_of(steps.changes[0].goal.voters, steps.changes[0].goal.learners) == entry.members);
}

TEST_CASE_METHOD(OneReplica, "a recovered map learns of a host that leads one of its groups") {
  replica.leader = NodeId{3};
  CHECK(round().commands.empty());
  map.lineage.founder = {9};
  for (const Command& command : round().commands) map.apply(command, {2});
  CHECK(map.hosts == std::map<NodeId, HostEntry>{{{3}, {"host"}}});
  CHECK(round().commands.empty());
}

TEST_CASE_METHOD(OneReplica, "a replica without a leader gets the address of a host that has moved") {
  map.hosts[{2}] = {.address = "behind a proxy"};
  map.hosts[{3}] = {.address = "elsewhere", .has_moved = true};
  const Steps steps = round();
  REQUIRE(steps.addresses.size() == 1);
  CHECK(steps.addresses.front().second == Peer{{3}, "elsewhere"});
  replica.leader = NodeId{2};
  CHECK(round().addresses.empty());
}

TEST_CASE_METHOD(OneReplica, "a replica on a copy gives the map no address, even before the map knows of the move") {
  map.hosts[{1}] = {.address = "copy"};
  map.lineage.founder = {9};
  replica.leader = NodeId{3};
  replica.address_mismatch = "it has moved";
  map.apply(round().commands, {2}, kPlacementVersion);
  REQUIRE(map.find(NodeId{3}) != nullptr);
  CHECK(map.find(NodeId{3})->address.empty());
}

TEST_CASE_METHOD(OneReplica, "a group that was copied during a move gets all new addresses before a member leaves") {
  for (std::uint64_t id = 1; id <= 4; ++id) map.hosts[{id}] = {.address = "copy", .has_moved = true};
  replica.role = Role::leader;
  replica.configuration.learners = {{{4}, "host"}};
  replica.configuration.goal = Membership{{{{2}, "host"}, {{3}, "host"}, {{4}, "host"}}, {}};
  entry.target = entry.members;
  round();
  agent.on_confirmed({1});
  const Membership first = round().changes.at(0).goal;
  CHECK(first.voters == std::vector<Peer>{{{1}, "copy"}, {{2}, "copy"}, {{3}, "copy"}});
  CHECK(first.learners == std::vector<Peer>{{{4}, "copy"}});
  replica.configuration.voters = first.voters;
  replica.configuration.learners = first.learners;
  replica.configuration.goal.reset();
  CHECK(round().changes.at(0).goal.learners.empty());
}

TEST_CASE_METHOD(OneReplica, "a replica on a copy gets only addresses that the map vouches for") {
  replica.address_mismatch = "it has moved";
  map.hosts[{2}] = {.address = "copy"};
  std::vector<Peer> expected{{{2}, "copy"}};
  SECTION("the host has moved") {
    map.hosts[{2}].has_moved = true;
  }
  SECTION("the group has no address of the host") {
    replica.configuration.voters.at(1).address.clear();
  }
  SECTION("the map has refused the stored address") {
    map.hosts[{2}].address = expected.front().address = "";
  }
  SECTION("the host has stayed") {
    expected.front().address = "host";
  }
  std::vector<Peer> given;
  for (const std::pair<GroupId, Peer>& each : round().addresses) given.push_back(each.second);
  CHECK(given == expected);  // none for host 3, which the map lacks
}

TEST_CASE_METHOD(OneReplica, "the map learns the founder of a new group whose next configuration waits for a replica") {
  replica.role = Role::leader;
  replica.commit = {1};
  replica.configuration_at = {{2}, {2}};
  entry = {.state = GroupEntry::State::founding, .factor = 3, .members = entry.members};
  for (const Command& command : round().commands) map.apply(command, {2});
  CHECK(map.find(GroupId{1})->founder == replica.configuration.founder);
}

TEST_CASE_METHOD(OneReplica, "the map adopts a group that runs elsewhere than it has placed it") {
  replica.role = Role::leader;
  replica.configuration_at = {{4}, {2}};
  using State = GroupEntry::State;
  entry = {.state = GENERATE(State::founding, State::recovering, State::restoring), .factor = 3, .members = {{{4}}}};
  if (entry.state != State::founding) {
    entry.founder = replica.configuration.founder;
    entry.ancestors = {{6}};
  }
  for (const Command& command : round().commands) map.apply(command, {2});
  entry = *map.find(GroupId{1});
  CHECK(entry.state == State::running);
  CHECK(entry.founder == replica.configuration.founder);
  CHECK(entry.members.voters == std::vector<NodeId>{{1}, {2}, {3}});
}

}  // namespace libraft::placement
