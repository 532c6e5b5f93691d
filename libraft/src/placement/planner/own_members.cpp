// The part of the planner that chooses the members of the placement group.
#include "placement/planner/planner.hpp"

#include "core/members.hpp"

#include <algorithm>
#include <cstddef>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace libraft::placement {
namespace {

constexpr std::size_t kOwnVotersMin = 3;

/// A host without a zone shares none.
std::size_t count_in_zone_of(NodeId host, std::span<const NodeId> hosts, const ClusterMap& map) {
  const std::string& zone = map.find(host)->zone;
  const auto is_in_it = [&](NodeId other) { return !zone.empty() && map.find(other)->zone == zone; };
  return static_cast<std::size_t>(std::count_if(hosts.begin(), hosts.end(), is_in_it));
}

/// Takes the zones in turn, and otherwise keeps the order.
std::vector<NodeId> choose_by_zones(std::vector<NodeId> candidates, const ClusterMap& map) {
  std::vector<NodeId> chosen;
  while (!candidates.empty() && chosen.size() < kPlacementVotersMax) {
    const auto best = std::min_element(candidates.begin(), candidates.end(), [&](NodeId a, NodeId b) {
      return count_in_zone_of(a, chosen, map) < count_in_zone_of(b, chosen, map);
    });
    chosen.push_back(*best);
    candidates.erase(best);
  }
  return chosen;
}

/// Returns the longest prefix that keeps a quorum without any one zone, or all voters if there is none. For example,
/// voters in the zones a, b and c do, but not with a fourth one in a.
std::span<const NodeId> surviving_a_zone(std::span<const NodeId> voters, const ClusterMap& map) {
  for (std::span<const NodeId> part = voters; part.size() >= kOwnVotersMin; part = part.first(part.size() - 1)) {
    const auto is_vital = [&](NodeId host) { return 2 * count_in_zone_of(host, part, map) >= part.size(); };
    if (std::none_of(part.begin(), part.end(), is_vital)) return part;
  }
  return voters;
}

std::vector<NodeId> own_voters(const ClusterMap& map, const Liveness& hosts, std::vector<NodeId> present) {
  const auto is_fit = [&](NodeId host) {
    return map.find(host)->has_joined && hosts.up.contains(host) && !hosts.impaired.contains(host);
  };
  std::vector<NodeId> candidates = present;
  std::erase_if(candidates, [&](NodeId host) { return !map.is_active(host) || hosts.dead.contains(host); });
  std::size_t active = 0;
  for (const auto& [id, host] : map.hosts) {
    if (!map.is_active(id)) continue;
    ++active;
    if (is_fit(id) && !contains(present, id)) candidates.push_back(id);
  }
  const auto comes_first = [&](NodeId host) { return contains(present, host) || !map.is_in_maintenance(host); };
  std::stable_partition(candidates.begin(), candidates.end(), comes_first);
  std::vector<NodeId> voters = choose_by_zones(std::move(candidates), map);
  // A voter that leaves waits for its successor, unless it is down and enough others remain.
  const auto is_of_use = [&](NodeId host) {
    return !hosts.dead.contains(host) && (map.is_active(host) || !hosts.down.contains(host));
  };
  const auto of_use = static_cast<std::size_t>(std::count_if(present.begin(), present.end(), is_of_use));
  if (voters.empty() || voters.size() < std::min({active, present.size(), std::max(of_use, kOwnVotersMin)}))
    return present;
  const std::span<const NodeId> part = surviving_a_zone(voters, map);
  // A group that misses a voter must not get smaller.
  if (part.size() >= present.size() || std::all_of(part.begin(), part.end(), is_fit)) voters.resize(part.size());
  return voters;
}

}  // namespace

std::optional<Membership> plan_own_members(const ClusterMap& map, const Liveness& hosts, const Configuration& own) {
  const std::vector<NodeId> members = core::members(own);
  const auto is_known = [&map](NodeId host) { return map.find(host) != nullptr; };
  if (!own.outgoing_voters.empty() || !std::all_of(members.begin(), members.end(), is_known)) return std::nullopt;
  const std::vector<NodeId> voters = own_voters(map, hosts, replica_set_of(own.voters, {}).voters);
  Membership goal;
  for (const auto& [id, host] : map.hosts) {
    const bool votes = contains(voters, id);
    if (host.state == HostEntry::State::removed && !votes) continue;
    const Peer* const member = core::find(own, id);
    (votes ? goal.voters : goal.learners)
        .push_back({id, member == nullptr || host.is_moving ? host.address : member->address});
  }
  if (own.goal ? core::is_equal(*own.goal, goal) : core::is_reached(own, goal)) return std::nullopt;
  return goal;
}

}  // namespace libraft::placement
