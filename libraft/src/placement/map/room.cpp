#include "placement/map/room.hpp"

#include "base/printable.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>

namespace libraft::placement {
namespace {

bool is_any_budget_below(const ClusterMap& map, std::uint64_t groups, NodeId without) {
  return std::any_of(map.hosts.begin(), map.hosts.end(), [&](const auto& each) {
    return each.first != without && map.is_active(each.first) && each.second.has_joined &&
           each.second.groups_max < groups;
  });
}

}  // namespace

bool is_needed(const ClusterMap& map, NodeId host) {
  const std::vector<GroupId> unsettled = map.groups.unsettled();
  return map.groups.use_of(host).planned != 0 ||
         std::any_of(unsettled.begin(), unsettled.end(), [&](GroupId id) { return map.find(id)->needs(host); });
}

std::uint64_t active_hosts_of(const ClusterMap& map) {
  const auto is_active = [](const auto& each) { return each.second.state == HostEntry::State::active; };
  return static_cast<std::uint64_t>(std::count_if(map.hosts.begin(), map.hosts.end(), is_active));
}

/// A host takes at most one replica of each group.
std::optional<Failure> lack_of_room(const ClusterMap& map, const Demand& demand, NodeId without) {
  std::uint64_t room = 0;
  for (const auto& [id, host] : map.hosts) {
    if (map.is_active(id) && id != without)
      room += host.has_joined ? std::min(host.groups_max, demand.groups) : demand.groups;
  }
  if (room >= demand.replicas) return std::nullopt;
  const char* const advice = is_any_budget_below(map, demand.groups, without)
                                 ? "Raise `groups_max` of their budgets, or add hosts"
                                 : "Add hosts";
  return Failure{errc::overloaded, fmt::format("the hosts have room for {}, and the groups need {}. {}",
                                               base::counted(room, "replica"), demand.replicas, advice)};
}

/// Other groups may have too few hosts already. That is no reason to refuse these.
std::optional<Failure> refusal_of_growth(const ClusterMap& map, const Demand& more) {
  if (const std::uint64_t active = active_hosts_of(map); more.factor_max > active) {
    return Failure{errc::invalid_argument, fmt::format("the groups need {}, and the cluster has {}",
                                                       base::counted(more.factor_max, "host"), active)};
  }
  Demand present = map.groups.demand();
  present += more;
  return is_any_budget_below(map, present.groups, {}) ? lack_of_room(map, present) : std::nullopt;
}

std::optional<Failure> refusal_of_drain(const ClusterMap& map, NodeId host) {
  const Demand demand = map.groups.demand();
  if (active_hosts_of(map) <= demand.factor_max) {
    return Failure{errc::invalid_argument,
                   fmt::format("without host {}, too few would be left: the groups need {}. Add a host first, or "
                               "give them fewer voters with `raftctl set-replicas`",
                               host.value, demand.factor_max)};
  }
  if (!is_needed(map, host)) return std::nullopt;
  std::optional<Failure> lack = lack_of_room(map, demand, host);
  if (lack) lack->reason = fmt::format("without host {}, {}", host.value, lack->reason);
  return lack;
}

}  // namespace libraft::placement
