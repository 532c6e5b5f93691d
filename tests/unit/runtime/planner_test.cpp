// The planner and the cluster map, without nodes: each move succeeds at once.
#include "placement/planner.hpp"

#include "placement/group_list.hpp"
#include "placement/map_codec.hpp"
#include "placement/operations.hpp"
#include "support/catch.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <string>

namespace libraft::placement {
namespace {

struct Planned {
  /// Each command passes through its encoding.
  void apply(const Command& command) {
    map.apply(decode_commands(encode_commands({&command, 1})).value().at(0), {++at});
  }

  void add_host(std::uint64_t id, std::string zone = {}) {
    apply(AddHost{{id}, "host:" + std::to_string(id)});
    apply(JoinHost{{id}, std::move(zone), 10'000});
    hosts.up.insert({id});
  }
  void create(std::uint64_t groups) {
    for (std::uint64_t id = 1; id <= groups; ++id) apply(WantGroup{{id}, 3});
    settle();
  }

  /// Plans, and plays the leaders and the leavers, until nothing is left to do.
  void settle() {
    for (std::uint64_t before = 0; before != at;) {
      before = at;
      for (const Command& command : plan(map, hosts, {})) apply(command);
      std::map<NodeId, std::size_t> incoming;
      for (const auto& [id, group] : ClusterMap(map).groups) {
        for (const NodeId host : group.leavers) apply(LeaveGroup{id, group.revision, host});
        if (!group.target && group.state != GroupEntry::State::founding) continue;
        std::vector<Peer> voters;
        for (const NodeId host : group.future().voters) {
          voters.push_back({host, map.find(host)->address});
          if (!group.members.has(host)) REQUIRE(++incoming[host] <= kIncomingMovesMax);
        }
        REQUIRE(voters.size() == 3);
        apply(ReportGroup{id, voters, {}, {7}, {at}, group.revision});
      }
    }
    REQUIRE(decode_map(encode_map(map)).value() == map);
  }

  /// Returns the largest difference between two active hosts in their replicas or their leaders.
  [[nodiscard]] std::size_t spread(bool of_leaders) const {
    std::set<std::size_t> counts;
    for (const auto& [id, host] : map.hosts) {
      const auto counts_for = [of_leaders, host_id = id](const auto& each) {
        return of_leaders ? each.second.leader == host_id : each.second.members.has(host_id);
      };
      const auto count = std::count_if(map.groups.begin(), map.groups.end(), counts_for);
      if (map.is_active(id)) counts.insert(static_cast<std::size_t>(count));
    }
    return *counts.rbegin() - *counts.begin();
  }

  ClusterMap map;
  Liveness hosts;
  std::uint64_t at = 0;
};

}  // namespace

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

TEST_CASE_METHOD(Planned, "a group that grows keeps a draining host in its target, unless that host is down") {
  for (std::uint64_t id = 1; id <= 3; ++id) add_host(id);
  apply(WantGroup{{1}, 3});
  apply(PlaceGroup{{1}, {{1}}, {1}});
  apply(ReportGroup{{1}, {{{1}, "host:1"}}, {}, {7}, {5}, {}});
  apply(plan(map, hosts, {}).at(0));
  apply(DrainHost{{3}});
  CHECK(plan(map, hosts, {}).empty());
  hosts = {{{1}, {2}}, {{3}}};
  apply(plan(map, hosts, {}).at(0));
  CHECK(map.find(GroupId{1})->future().voters == std::vector<NodeId>{{1}, {2}});
}

TEST_CASE_METHOD(Planned, "a creation that has raced with the removal of a host says that hosts are missing") {
  for (std::uint64_t id = 1; id <= 3; ++id) add_host(id);
  apply(DrainHost{{2}});
  apply(WantGroup{{1}, 3});
  Operation creation = Create{{{1}}, 3};
  CHECK(advance(creation, map).failure.value_or(Failure()).reason == "the groups need 3 hosts, and the cluster has 2");
}

TEST_CASE("the commands of the placement keep their encoding") {
  const Command command = MoveGroup{{300}, {5}, {{{1}, {2}}, {}}, {2}};
  const Bytes bytes = encode_commands({&command, 1});
  CHECK(bytes.view() == std::string_view("\x01\x01\x09\xac\x02\x05\x02\x02\x01\x02\x00", 11));
  for (std::size_t size = 1; size < bytes.size(); ++size) CHECK(!decode_commands(bytes.slice(0, size)));
  CHECK(decode_map(Bytes("\x03")).error() == errc::unsupported_version);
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
