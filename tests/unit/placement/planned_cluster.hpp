// Planned: the planner and the cluster map, without nodes. Each move succeeds at once.
#pragma once

#include "placement/map/map_codec.hpp"
#include "placement/planner/planner.hpp"
#include "support/catch.hpp"

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <string>

namespace libraft::placement {

struct Planned {
  /// Each command passes through its encoding.
  void apply(const Command& command) {
    map.apply(decode_commands(encode_commands({&command, 1})).value().at(0), {++at});
  }

  /// Changes an entry in a way that no command does.
  void edit(GroupId id, const std::function<void(GroupEntry&)>& change) {
    GroupEntry group = *map.find(id);
    change(group);
    map.groups.put(id, std::move(group));
  }
  [[nodiscard]] const GroupEntry& first() const { return *map.find(GroupId{1}); }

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
      const GroupMap planned = map.groups;
      for (const auto& [id, group] : planned) {
        for (const NodeId host : group.leavers) apply(LeaveGroup{id, group.revision, host});
        if (!group.target && group.state != GroupEntry::State::founding) continue;
        std::vector<Peer> voters;
        for (const NodeId host : group.future().voters) {
          voters.push_back({host, map.find(host)->address});
          if (!group.members.has(host)) REQUIRE(++incoming[host] <= kIncomingMovesMax);
        }
        REQUIRE(voters.size() == group.factor);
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

}  // namespace libraft::placement
