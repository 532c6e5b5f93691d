// The planner and the cluster map, without nodes: each move succeeds at once.
#include "placement/planner/planner.hpp"

#include "placement/group_list.hpp"
#include "placement/map/map_codec.hpp"
#include "placement/operations/operations.hpp"
#include "planned_cluster.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <string>

namespace libraft::placement {

TEST_CASE_METHOD(Planned, "a rebalance evens out replicas and leaders after hosts are added and drained") {
  const auto rebalance = [this] {
    apply(BeginRebalance{});
    settle();
    CHECK(map.rebalance == LogIndex{});
    CHECK(spread(false) <= 1);
    CHECK(spread(true) <= 1);
  };
  for (std::uint64_t id = 1; id <= 3; ++id) add_host(id);
  create(GENERATE(7u, 64u, 200u));
  for (std::uint64_t id = 4; id <= 7; ++id) add_host(id);
  rebalance();
  for (std::uint64_t id = 1; id <= 2; ++id) apply(DrainHost{{id}});
  rebalance();
  CHECK(map.find(NodeId{1})->state == HostEntry::State::removed);
}

TEST_CASE_METHOD(Planned,
                 "a move that waits for a lost host keeps a member, if only a leaver could succeed that host") {
  for (std::uint64_t id = 1; id <= 3; ++id) add_host(id);
  create(1);
  for (std::uint64_t id = 4; id <= 5; ++id) add_host(id);
  for (std::uint64_t id = 1; id <= 2; ++id) apply(DrainHost{{id}});
  edit({1}, [](GroupEntry& group) {
    group.target = ReplicaSet{{{2}, {3}, {4}}};
    group.leavers = {{5}};
  });
  hosts.up.erase({2});
  hosts.down.insert({2});
  for (const Command& command : plan(map, hosts, {})) apply(command);
  CHECK(map.find(GroupId{1})->future().voters == std::vector<NodeId>{{1}, {3}, {4}});
}

TEST_CASE_METHOD(Planned, "no new group goes to a host in whose place a stranger answers") {
  for (std::uint64_t id = 1; id <= 4; ++id) add_host(id);
  hosts.strangers = {{2}};
  create(8);
  for (const auto& [id, group] : map.groups) CHECK(!group.members.has({2}));
}

TEST_CASE_METHOD(Planned, "the replicas of a group avoid sharing a zone, even at the cost of balance") {
  for (std::uint64_t id = 1; id <= 4; ++id) add_host(id, id <= 2 ? "a" : "b");
  create(20);
  add_host(5, "c");
  apply(BeginRebalance{});
  settle();
  for (const auto& [id, group] : map.groups) {
    std::set<std::string> zones;
    for (const NodeId host : group.members.voters) zones.insert(map.find(host)->zone);
    CHECK(zones.size() == 3);
  }
}

TEST_CASE_METHOD(Planned, "neither new groups nor moves go to a host that has just fallen silent or is impaired") {
  for (std::uint64_t id = 1; id <= 6; ++id) add_host(id);
  hosts.up.erase({5});
  hosts.impaired = {{6}};
  create(20);
  apply(DrainHost{{1}});
  apply(BeginRebalance{});
  settle();
  for (const auto& [id, group] : map.groups) CHECK(group.members.voters == std::vector<NodeId>{{2}, {3}, {4}});
}

TEST_CASE_METHOD(Planned, "a new group takes a silent host for the sake of its zone, but never a silent majority") {
  for (std::uint64_t id = 1; id <= 5; ++id) add_host(id, std::string(1, " aaabc"[id]));
  hosts.up.erase({5});
  const bool are_both_silent = GENERATE(false, true);
  if (are_both_silent) hosts.up.erase({4});
  create(10);
  for (const auto& [id, group] : map.groups)
    CHECK(int{group.members.has({4})} + int{group.members.has({5})} == (are_both_silent ? 1 : 2));
}

TEST_CASE_METHOD(Planned, "an unfit host that a new group needs does not become its leader") {
  for (std::uint64_t id = 1; id <= 3; ++id) add_host(id);
  hosts.up.erase({1});
  hosts.impaired = {{2}};
  create(6);
  for (const auto& [id, group] : map.groups) CHECK(group.leader == NodeId{3});
}

TEST_CASE_METHOD(Planned, "hosts that have yet to start get a minority of a new group") {
  for (std::uint64_t id = 1; id <= 3; ++id) add_host(id);
  for (std::uint64_t id = 4; id <= 5; ++id) apply(AddHost{{id}, "late"});
  create(20);
  for (const auto& [id, group] : map.groups) CHECK_FALSE((group.members.has({4}) && group.members.has({5})));
  CHECK(spread(false) < 20 / 2);
}

TEST_CASE("the voters of the placement group survive the loss of a zone if they can") {
  // Each letter is the zone of a host. The first five hosts are the voters at the beginning.
  const auto voters_of = [](std::string_view zones, NodeId silent = {}) {
    Planned cluster;
    Configuration own;
    for (std::uint64_t id = 1; id <= zones.size(); ++id) {
      cluster.add_host(id, zones[id - 1] == '-' ? "" : std::string(1, zones[id - 1]));
      (id <= kPlacementVotersMax ? own.voters : own.learners).push_back({{id}, "host"});
    }
    cluster.hosts.up.erase(silent);
    if (const auto goal = plan_own_members(cluster.map, cluster.hosts, own)) {
      own.voters = goal->voters;
      own.learners = goal->learners;
    }
    cluster.hosts.up.erase({1});
    CHECK_FALSE(plan_own_members(cluster.map, cluster.hosts, own));
    std::string ids;
    for (const Peer& voter : own.voters) ids += std::to_string(voter.id.value);
    return ids;
  };
  CHECK(voters_of("------") == "12345");
  CHECK(voters_of("aaabbc") == "12456");
  CHECK(voters_of("aaabbbccc") == "12457");
  CHECK(voters_of("aaabbb") == "12345");
  CHECK(voters_of("aabc") == "134");
  CHECK(voters_of("aaabc") == "145");
  CHECK(voters_of("aaabc", {5}) == "12345");
  CHECK(voters_of("aaabbc", {6}) == "12345");
}

TEST_CASE_METHOD(Planned, "a voter of the placement group leaves without a successor only if it is down") {
  const std::uint64_t voters = GENERATE(3u, 5u);
  Configuration own;
  for (std::uint64_t id = 1; id <= voters + 1; ++id) {
    add_host(id);
    (id <= voters ? own.voters : own.learners).push_back({{id}, "host"});
  }
  hosts.up.erase({voters + 1});
  apply(DrainHost{{1}});
  CHECK_FALSE(plan_own_members(map, hosts, own));
  hosts.up.erase({1});
  hosts.down = {{1}};
  CHECK(plan_own_members(map, hosts, own).value_or(Membership{own.voters, {}}).voters.size() == (voters == 5 ? 4 : 3));
}

TEST_CASE_METHOD(Planned, "a group that grows keeps a draining host in its target, unless that host is down") {
  for (std::uint64_t id = 1; id <= 3; ++id) add_host(id);
  apply(WantGroup{{1}, 3});
  apply(PlaceGroup{{1}, {{1}}, {1}});
  apply(ReportGroup{{1}, {{{1}, "host:1"}}, {}, {7}, {5}, {}});
  apply(plan(map, hosts, {}).at(0));
  map.hosts.at({3}).state = HostEntry::State::draining;  // as after a race in release 0.11.0
  CHECK(plan(map, hosts, {}).empty());
  hosts = {{{1}, {2}}, {{3}}};
  apply(plan(map, hosts, {}).at(0));
  CHECK(map.find(GroupId{1})->future().voters == std::vector<NodeId>{{1}, {2}});
}

TEST_CASE_METHOD(Planned, "a learner succeeds a voter only if no other host can") {
  const std::uint64_t count = GENERATE(4u, 5u);
  for (std::uint64_t id = 1; id <= count; ++id) add_host(id);
  apply(ReportGroup{{1}, {{{1}, "host:1"}, {{2}, "host:2"}, {{3}, "host:3"}}, {{{4}, "host:4"}}, {7}, {5}, {}});
  apply(DrainHost{{3}});
  apply(plan(map, hosts, {}).at(0));
  CHECK(first().future().voters == std::vector<NodeId>{{1}, {2}, {count}});
  CHECK(first().future().learners.size() == count - 4);
}

TEST_CASE_METHOD(Planned, "a host that is down is removed only after the end of a move that has had it as a target") {
  for (std::uint64_t id = 1; id <= 3; ++id) add_host(id);
  create(1);
  add_host(4);
  apply(MoveGroup{{1}, first().revision, {{{2}, {3}, {4}}}, {2}});
  apply(DrainHost{{4}});
  hosts = {{{1}, {2}, {3}}, {{4}}};
  apply(plan(map, hosts, {}).at(0));
  REQUIRE_FALSE(first().needs({4}));
  CHECK(plan(map, hosts, {}).empty());

  apply(ReportGroup{{1}, {{{1}, "host:1"}, {{2}, "host:2"}, {{3}, "host:3"}}, {}, {7}, {at}, first().revision});
  apply(plan(map, hosts, {}).at(0));
  CHECK(map.find(NodeId{4})->state == HostEntry::State::removed);
}

TEST_CASE_METHOD(Planned, "a creation that has raced with the removal of a host says that hosts are missing") {
  for (std::uint64_t id = 1; id <= 3; ++id) add_host(id);
  apply(DrainHost{{2}});
  apply(WantGroup{{1}, 3});
  Operation creation = Create{{{1}}, 3};
  CHECK(advance(creation, map).failure.value_or(Failure()).reason == "the groups need 3 hosts, and the cluster has 2");
}

TEST_CASE_METHOD(Planned, "the first creation records nothing until it knows that the hosts have room") {
  for (std::uint64_t id = 1; id <= 3; ++id) apply(AddHost{{id}, "host"});
  Operation creation = Create{{{1}, {2}, {3}}};
  const Progress first = advance(creation, map);
  CHECK(first.waits_for == "waiting for all hosts to tell how many groups they can take");
  CHECK(first.commands.empty());
  apply(JoinHost{{1}, {}, 100});
  CHECK(advance(creation, map).commands.size() == 3);
  apply(JoinHost{{2}, {}, 2});
  CHECK(advance(creation, map).failure.value_or(Failure()).error == errc::overloaded);
}

TEST_CASE_METHOD(Planned, "a removal is refused if the other hosts lack room, and says so if it has begun") {
  for (std::uint64_t id = 1; id <= 4; ++id) add_host(id);
  create(12);
  for (std::uint64_t id = 1; id <= 4; ++id) apply(JoinHost{{id}, {}, 10});
  const std::string lack =
      "the hosts have room for 30 replicas, and the groups need 36. Raise `groups_max` of their budgets, or add hosts";
  Operation removal = Remove{{4}};
  const Failure refusal = advance(removal, map).failure.value_or(Failure());
  CHECK(refusal.error == errc::overloaded);
  CHECK(refusal.reason == "without host 4, " + lack);
  apply(DrainHost{{4}});
  CHECK(map.is_active({4}));
  map.hosts.at({4}).state = HostEntry::State::draining;
  CHECK(advance(removal, map).waits_for ==
        "host 4 still has 9 groups. Without it, " + lack + ". To end the removal, add it again");
}

TEST_CASE_METHOD(Planned, "an operation names the unreachable hosts that a group waits for") {
  for (std::uint64_t id = 1; id <= 3; ++id) add_host(id);
  create(1);
  add_host(4);
  apply(MoveGroup{{1}, map.find(GroupId{1})->revision, {{{2}, {3}, {4}}}, {2}});
  for (Operation operation : std::vector<Operation>{Move{{1}, {1}, {4}}, Remove{{1}}, Rebalance{}}) {
    const std::string plain = advance(operation, map).waits_for;
    CHECK(advance(operation, map, {NodeId{1}}).waits_for == plain);
    CHECK(advance(operation, map, {NodeId{4}}).waits_for ==
          plain + ". Group 1 moves to host 4, which cannot be reached");
    CHECK(advance(operation, map, {NodeId{1}, NodeId{2}}).waits_for ==
          plain + ". Group 1 has no quorum without the hosts 1, 2, which cannot be reached");
  }
}

TEST_CASE_METHOD(Planned,
                 "a group on all hosts of a small cluster grows with the hosts that have joined, up to three") {
  const auto factors_after_growth = [this](std::size_t hosts_before) {
    for (const Command& command : plan_growth(map, hosts_before)) apply(command);
    CHECK(plan_growth(map, hosts_before).empty());
    settle();
    return map.groups.factors();
  };
  using Factors = std::map<std::uint64_t, std::uint64_t>;
  add_host(1);
  apply(WantGroup{{1}, 1});
  apply(AddHost{{2}, "host:2"});
  CHECK(factors_after_growth(1) == Factors{{1, 1}});
  add_host(2);
  CHECK(factors_after_growth(1) == Factors{{2, 1}});
  apply(WantGroup{{2}, 1});  // fewer than the cluster could give
  for (const std::uint64_t id : {3u, 4u}) add_host(id);
  CHECK(factors_after_growth(2) == Factors{{1, 1}, {3, 1}});
  CHECK(first().members.voters.size() == 3);

  edit({2}, [](GroupEntry& group) { group.factor = 0; });
  CHECK(factors_after_growth(4) == Factors{{3, 2}});
}

TEST_CASE_METHOD(Planned, "a recovered placement group does not take its only voter for the size of its cluster") {
  for (const std::uint64_t id : {1u, 2u, 3u}) add_host(id);
  apply(WantGroup{{1}, 3});
  apply(WantGroup{{2}, 1});
  settle();
  CHECK(plan_growth(map, 1).empty());
}

TEST_CASE_METHOD(Planned, "groups do not grow with their cluster beyond the room of its hosts") {
  add_host(1);
  for (const std::uint64_t id : {1u, 2u}) apply(WantGroup{{id}, 1});
  add_host(2);
  apply(JoinHost{{2}, {}, 1});
  for (const Command& command : plan_growth(map, 1)) apply(command);
  CHECK(map.groups.demand().replicas == 3);
  CHECK(plan_growth(map, 1).empty());  // so that the planner goes on
}

TEST_CASE("the commands of the placement keep their encoding") {
  const Command command = MoveGroup{{300}, {5}, {{{1}, {2}}, {}}, {2}};
  const Bytes bytes = encode_commands({&command, 1});
  CHECK(bytes.view() == std::string_view("\x01\x01\x09\xac\x02\x05\x02\x02\x01\x02\x00", 11));
  for (std::size_t size = 1; size < bytes.size(); ++size) CHECK(!decode_commands(bytes.slice(0, size)));
  CHECK(decode_map(Bytes("\x07")).error() == errc::unsupported_version);
}

TEST_CASE("a list of groups has numbers and ranges") {
  const auto tidied = [](std::string_view text) {
    const auto groups = parse_group_list(text);
    return groups ? group_list_text(*groups) : "refused";
  };
  CHECK(tidied(" 7, 1 - 3,4 9,,9\n") == "1-4,7,9");
  CHECK(tidied("18446744073709551615") == "18446744073709551615");
  CHECK(tidied("").empty());
  for (const char* const text : {"0", "-1", "3-2", "1-", "1-2-3", "1.5", "x", "1-1000001", "18446744073709551616"}) {
    CHECK(tidied(text) == "refused");
  }
}

}  // namespace libraft::placement
