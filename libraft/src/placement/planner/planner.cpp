#include "placement/planner/planner.hpp"

#include "core/members.hpp"
#include "placement/planner/leader_balance.hpp"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

namespace libraft::placement {
namespace {

using State = GroupEntry::State;

/// Each needs a transfer of leadership, which holds the commands of its group back for a round trip or two.
constexpr std::size_t kLeaderMovesMax = 256;
/// Keeps a round short. The next one goes on.
constexpr std::size_t kPlacementsMax = 2000;

/// Breaks ties differently for each group, so that the peers of a host, which rebuild its replicas, are many.
std::uint64_t scatter(GroupId group, NodeId host) {
  const std::uint64_t mixed = (group.value * 0x9e3779b97f4a7c15u ^ host.value) * 0xbf58476d1ce4e5b9u;
  return (mixed ^ mixed >> 31) * 0x94d049bb133111ebu;
}

class Planner {
 public:
  Planner(const ClusterMap& map, const Liveness& hosts) : map_(map), hosts_(hosts) {
    for (const auto& [id, group] : map.groups) {
      for (const NodeId host : group.future().all()) {
        ++loads_[host].replicas;
        if (!group.members.has(host) && has_quorum(group)) ++loads_[host].incoming;
      }
      for (const NodeId host : group.members.all()) loads_[host].leaving += group.future().has(host) ? 0u : 1u;
      for (const NodeId host : group.leavers) ++loads_[host].leaving;
      if (group.leader != NodeId{}) ++loads_[group.leader].leads;
    }
  }

  std::vector<Command> run(const Configuration& own) {
    note_hosts(own);
    const bool may_place = knows_hosts();
    for (const auto& [id, group] : map_.groups) {
      if (group.state == State::wanted && may_place && commands_.size() < kPlacementsMax) place(id, group);
      if (group.state == State::running && group.seen_at != LogIndex{}) repair(id, group);
    }
    if (map_.rebalance != LogIndex{} && commands_.empty()) rebalance();
    return std::move(commands_);
  }

 private:
  struct Load {
    std::size_t replicas = 0;  ///< after the moves under way
    std::size_t leaving = 0;   ///< further ones, which still take room
    std::size_t incoming = 0;
    std::size_t leads = 0;
  };

  [[nodiscard]] bool is_up(NodeId host) const { return hosts_.up.contains(host); }
  [[nodiscard]] bool is_down(NodeId host) const { return hosts_.down.contains(host); }
  /// A host that has yet to join for the first time may be starting together with the others.
  [[nodiscard]] bool is_unfit(NodeId host) const {
    const bool has_joined = map_.find(host) != nullptr && map_.find(host)->has_joined;
    return is_down(host) || hosts_.impaired.contains(host) || (has_joined && !is_up(host));
  }
  [[nodiscard]] bool has_quorum(const GroupEntry& group) const {
    const std::vector<NodeId>& voters = group.members.voters;
    const auto up = std::count_if(voters.begin(), voters.end(), [this](NodeId host) { return is_up(host); });
    return 2 * static_cast<std::size_t>(up) > voters.size();
  }

  // Hosts.

  void note_hosts(const Configuration& own) {
    for (const NodeId id : core::members(own)) {
      const std::string& address = core::find(own, id)->address;
      const HostEntry* const host = map_.find(id);
      if (host == nullptr || host->is_moving == (host->address == address))
        commands_.emplace_back(ReportHost{id, address});
    }
    for (const auto& [id, host] : map_.hosts) {
      if (host.state != HostEntry::State::draining || core::find(own.voters, id) != nullptr) continue;
      const auto keeps_it = [&, drained = id](const auto& each) {
        return each.second.needs(drained) || (!is_down(drained) && contains(each.second.leavers, drained));
      };
      if (std::none_of(map_.groups.begin(), map_.groups.end(), keeps_it)) commands_.emplace_back(ForgetHost{id});
    }
  }

  /// A host that has not joined may have a group with the same id, or share a zone.
  [[nodiscard]] bool knows_hosts() const {
    const auto has_zone = [](const auto& each) { return !each.second.zone.empty(); };
    const bool has_zones = std::any_of(map_.hosts.begin(), map_.hosts.end(), has_zone);
    return commands_.empty() && std::none_of(map_.hosts.begin(), map_.hosts.end(), [&](const auto& each) {
             const NodeId id = each.first;
             return map_.is_active(id) && !each.second.has_joined &&
                    (is_up(id) || map_.has_adopted || (has_zones && !is_down(id)));
           });
  }

  [[nodiscard]] std::size_t zone_mates(NodeId host, const ReplicaSet& set) const {
    const std::string& zone = map_.find(host)->zone;
    return static_cast<std::size_t>(std::count_if(set.voters.begin(), set.voters.end(), [&](NodeId other) {
      return !zone.empty() && other != host && map_.find(other) != nullptr && map_.find(other)->zone == zone;
    }));
  }

  /// Returns the best host for another replica beside `set`, or zero. Only a new group may get an unfit one.
  [[nodiscard]] NodeId best_host(GroupId id, const GroupEntry& group, const ReplicaSet& set, NodeId except = {}) {
    NodeId best;
    std::tuple<bool, bool, std::size_t, bool, std::size_t, std::uint64_t> best_rank;
    const auto is_absent = [this](NodeId host) { return !is_up(host) || is_unfit(host); };
    const auto absent = std::count_if(set.voters.begin(), set.voters.end(), is_absent);
    const bool decides_quorum = 2 * static_cast<std::uint64_t>(absent + 1) >= group.factor;
    for (const auto& [host, entry] : map_.hosts) {
      const Load& load = loads_[host];
      const bool has_room = !entry.has_joined || group.needs(host) || load.replicas + load.leaving < entry.groups_max;
      const bool is_ready = group.state == State::wanted || (entry.has_joined && !is_unfit(host));
      if (!map_.is_active(host) || !has_room || !is_ready) continue;
      if (host == except || set.has(host) || contains(group.leavers, host)) continue;
      // A host that only restarts must not cost a group its third zone.
      const std::tuple rank(is_down(host), decides_quorum && is_absent(host), zone_mates(host, set), is_unfit(host),
                            load.replicas, scatter(id, host));
      if (best != NodeId{} && rank >= best_rank) continue;
      best = host;
      best_rank = rank;
    }
    return best;
  }

  /// Adds voters until the group has as many as it should, or no host is left.
  void fill(GroupId id, const GroupEntry& group, ReplicaSet& set) {
    while (set.voters.size() < group.factor) {
      const NodeId host = best_host(id, group, set);
      if (host == NodeId{}) return;
      set.voters.insert(std::upper_bound(set.voters.begin(), set.voters.end(), host), host);
    }
  }

  [[nodiscard]] NodeId least_leading(const std::vector<NodeId>& voters) {
    return *std::min_element(voters.begin(), voters.end(), [this](NodeId a, NodeId b) {
      return std::pair(is_unfit(a), loads_[a].leads) < std::pair(is_unfit(b), loads_[b].leads);
    });
  }

  // Groups.

  void place(GroupId id, const GroupEntry& group) {
    ReplicaSet set;
    fill(id, group, set);
    if (set.voters.size() < group.factor || set.voters.empty()) return;
    const NodeId leader = least_leading(set.voters);
    for (const NodeId host : set.voters) ++loads_[host].replicas;
    ++loads_[leader].leads;
    commands_.emplace_back(PlaceGroup{id, std::move(set.voters), leader});
  }

  /// Gives up a move to a host that is lost, replaces the hosts that leave, and adds missing voters.
  void repair(GroupId id, const GroupEntry& group) {
    if (!group.target && !has_quorum(group)) return;
    const std::vector<NodeId> future = group.future().all();
    const bool is_hopeless = std::any_of(future.begin(), future.end(), [&](NodeId host) {
      return !group.members.has(host) && (is_down(host) || !map_.is_active(host));
    });
    ReplicaSet set = is_hopeless ? group.members : group.future();
    // One host restores all groups, and cannot keep them all.
    if (group.source != 0 && !group.target && set.voters.size() == 1 && group.factor > 1) {
      ReplicaSet spread;
      fill(id, group, spread);
      if (spread.voters.size() == group.factor) set = std::move(spread);
    }
    for (const NodeId host : set.all()) {
      if (map_.is_active(host)) continue;
      ReplicaSet others = set;
      std::erase(others.voters, host);
      const NodeId successor = best_host(id, group, others);
      successor != NodeId{} ? set.replace(host, successor) : static_cast<void>(std::erase(set.learners, host));
    }
    fill(id, group, set);
    // The group may have reached its target unreported. So the target loses a voter only if one of its hosts is down.
    const bool may_shrink = std::any_of(future.begin(), future.end(), [this](NodeId host) { return is_down(host); });
    if (set.voters.size() < group.future().voters.size() && !may_shrink) return;
    if (set != group.future()) begin_move(id, group, std::move(set));
  }

  /// Does nothing if a host of the target has enough to receive already.
  void begin_move(GroupId id, const GroupEntry& group, ReplicaSet target) {
    const std::vector<NodeId> hosts = target.all();
    const auto is_busy = [&](NodeId host) { return !group.needs(host) && loads_[host].incoming >= kIncomingMovesMax; };
    if (std::any_of(hosts.begin(), hosts.end(), is_busy)) return;
    for (const NodeId host : group.future().all()) {
      --loads_[host].replicas;
      if (!target.has(host)) ++loads_[host].leaving;
    }
    for (const NodeId host : hosts) {
      ++loads_[host].replicas;
      if (!group.needs(host)) ++loads_[host].incoming;
    }
    const bool keeps_leader = contains(target.voters, group.leader);
    const NodeId leader = keeps_leader ? group.leader : least_leading(target.voters);
    if (!keeps_leader) ++loads_[leader].leads;
    commands_.emplace_back(MoveGroup{id, group.revision, std::move(target), leader});
  }

  // The rebalance: first the replicas, then the leaders.

  void rebalance() {
    std::vector<GroupId> movable;
    bool is_settled = true;
    for (const auto& [id, group] : map_.groups) {
      const auto serves = [this](NodeId host) { return is_up(host) && map_.is_active(host); };
      const bool is_changing = group.target || group.state == State::founding ||
                               (group.state == State::running && group.seen_at == LogIndex{});
      if ((is_changing && has_quorum(group)) || std::any_of(group.leavers.begin(), group.leavers.end(), serves)) {
        is_settled = false;
      }
      const std::vector<NodeId>& voters = group.members.voters;
      if (is_changing || group.state != State::running || !std::all_of(voters.begin(), voters.end(), serves)) continue;
      movable.push_back(id);
      if (spread(id, group)) is_settled = false;
    }
    if (!is_settled) return;
    std::map<NodeId, std::size_t> leads;
    for (const auto& [host, load] : loads_) leads[host] = load.leads;
    for (const auto& [id, leader] : balance_leaders(map_, movable, std::move(leads), kLeaderMovesMax)) {
      const GroupEntry& group = *map_.find(id);
      commands_.emplace_back(MoveGroup{id, group.revision, group.members, leader});
    }
    if (commands_.empty()) commands_.emplace_back(EndRebalance{map_.rebalance});
  }

  /// Returns true if a replica should move: out of a shared zone, or to a host with at least two fewer.
  bool spread(GroupId id, const GroupEntry& group) {
    std::vector<NodeId> voters = group.members.voters;
    std::stable_sort(voters.begin(), voters.end(),
                     [this](NodeId a, NodeId b) { return loads_[a].replicas > loads_[b].replicas; });
    for (const NodeId from : voters) {
      ReplicaSet set = group.members;
      std::erase(set.voters, from);
      const NodeId to = best_host(id, group, set, from);
      if (to == NodeId{}) continue;
      if (std::pair(zone_mates(to, set), loads_[to].replicas + 1) >=
          std::pair(zone_mates(from, set), loads_[from].replicas)) {
        continue;
      }
      set = group.members;
      set.replace(from, to);
      begin_move(id, group, std::move(set));
      return true;
    }
    return false;
  }

  const ClusterMap& map_;
  const Liveness& hosts_;
  std::map<NodeId, Load> loads_;
  std::vector<Command> commands_;
};

}  // namespace

std::vector<Command> plan(const ClusterMap& map, const Liveness& hosts, const Configuration& own) {
  return Planner(map, hosts).run(own);
}

}  // namespace libraft::placement
