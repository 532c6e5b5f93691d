#include "placement/planner/planner.hpp"

#include "core/members.hpp"
#include "placement/planner/leader_balance.hpp"
#include "placement/planner/occupancy.hpp"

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
  Planner(const ClusterMap& map, const Liveness& hosts) : map_(map), hosts_(hosts), occupancy_(map) {
    for (const auto& [id, group] : map.groups) {
      for (const NodeId host : group.future().all()) {
        ++loads_[host].replicas;
        if (!group.members.has(host) && has_quorum(group)) loads_[host].receive(group);
      }
      if (group.leader != NodeId{}) ++loads_[group.leader].leads;
    }
  }

  std::vector<Command> run(const Configuration& own) {
    note_hosts(own);
    const bool may_place = knows_hosts();
    for (const auto& [id, group] : map_.groups) {
      if (group.state == State::wanted && may_place && commands_.size() < kPlacementsMax) place(id, group);
      if (group.state == State::running && group.seen_at != LogIndex{} && !group.is_gone()) repair(id, group);
    }
    if (map_.rebalance != LogIndex{} && commands_.empty()) rebalance();
    return std::move(commands_);
  }

 private:
  struct Load {
    std::size_t replicas = 0;  ///< after the moves under way
    std::size_t leads = 0;
    std::size_t incoming = 0;
    std::uint64_t incoming_bytes = 0;

    void receive(const GroupEntry& group) {
      ++incoming;
      incoming_bytes += group.bytes != 0 ? group.bytes : kUnknownReplicaBytes;
    }
    [[nodiscard]] bool is_busy() const { return incoming >= kIncomingMovesMax || incoming_bytes >= kIncomingBytesMax; }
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
    const auto up = std::count_if(voters.begin(), voters.end(),
                                  [&](NodeId host) { return is_up(host) && !contains(group.decliners, host); });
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
  /// `except` is the host that a rebalance relieves.
  [[nodiscard]] NodeId best_host(GroupId id, const GroupEntry& group, const ReplicaSet& set, NodeId except = {}) {
    NodeId best;
    std::tuple<bool, bool, std::size_t, bool, bool, std::size_t, std::uint64_t> best_rank;
    const auto is_absent = [this](NodeId host) { return !is_up(host) || is_unfit(host); };
    const auto absent = std::count_if(set.voters.begin(), set.voters.end(), is_absent);
    const bool decides_quorum = 2 * static_cast<std::uint64_t>(absent + 1) >= group.factor;
    for (const auto& [host, entry] : map_.hosts) {
      const Occupancy::Lack lack = occupancy_.lack_for(host, group);
      const bool is_full = lack == Occupancy::Lack::space || hosts_.full.contains(host);
      const bool is_ready = group.state == State::wanted || (entry.has_joined && !is_unfit(host) && !is_full);
      if (!map_.is_active(host) || lack == Occupancy::Lack::groups_max || !is_ready) continue;
      if (hosts_.strangers.contains(host) || (except != NodeId{} && entry.is_in_maintenance)) continue;
      if (host == except || set.has(host) || contains(group.leavers, host)) continue;
      // A host that only restarts must not cost a group its third zone.
      const std::tuple rank(is_down(host) || is_full, decides_quorum && is_absent(host), zone_mates(host, set),
                            is_unfit(host), entry.is_in_maintenance, loads_[host].replicas, scatter(id, host));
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
    const auto rank = [this](NodeId host) {
      return std::tuple(is_unfit(host), map_.is_in_maintenance(host), loads_[host].leads);
    };
    return *std::min_element(voters.begin(), voters.end(), [&rank](NodeId a, NodeId b) { return rank(a) < rank(b); });
  }

  // Groups.

  void place(GroupId id, const GroupEntry& group) {
    ReplicaSet set;
    fill(id, group, set);
    if (set.voters.size() < group.factor || set.voters.empty()) return;
    const NodeId leader = least_leading(set.voters);
    for (const NodeId host : set.voters) {
      ++loads_[host].replicas;
      occupancy_.add(host, group);
    }
    ++loads_[leader].leads;
    commands_.emplace_back(PlaceGroup{id, std::move(set.voters), leader});
  }

  /// Gives up a move to a host that is lost or full, replaces the hosts that leave, and corrects the number of voters.
  void repair(GroupId id, const GroupEntry& group) {
    if (!group.target && !has_quorum(group)) return;
    const std::vector<NodeId> future = group.future().all();
    const bool is_hopeless = std::any_of(future.begin(), future.end(), [&](NodeId host) {
      return !group.members.has(host) && (is_down(host) || !map_.is_active(host) || hosts_.full.contains(host));
    });
    ReplicaSet set = is_hopeless ? group.members : group.future();
    // One host restores all groups, and cannot keep them all.
    if (group.source != 0 && !group.target && set.voters.size() == 1 && group.factor > 1) {
      ReplicaSet spread;
      fill(id, group, spread);
      if (spread.voters.size() == group.factor) set = std::move(spread);
    }
    if (group.is_shrinking) shrink(group, set);
    for (const NodeId host : set.all()) {
      if (map_.is_active(host) && !(hosts_.dead.contains(host) && has_quorum(group))) continue;
      ReplicaSet others = set;
      std::erase(others.voters, host);
      const NodeId successor = best_host(id, group, others);
      if (successor != NodeId{}) set.replace(host, successor);
      if (successor == NodeId{} && is_down(host) && contains(set.voters, host)) free_leavers(id, group, host, set);
      if (!map_.is_active(host)) std::erase(set.learners, host);
    }
    fill(id, group, set);
    // The group may have reached its target unreported. So the target loses a voter only if one of its hosts is down.
    const bool may_shrink = std::any_of(future.begin(), future.end(), [this](NodeId host) { return is_down(host); });
    if (set.voters.size() < std::min<std::uint64_t>(group.future().voters.size(), group.factor) && !may_shrink) return;
    // For the same reason, it does not go back to a silent host: the new one could not take that place again.
    const auto is_lost = [&](NodeId host) { return !is_up(host) && !group.future().has(host); };
    if (set != group.future() && std::none_of(set.voters.begin(), set.voters.end(), is_lost))
      begin_move(id, group, std::move(set));
  }

  /// A leaver can succeed the `lost` voter of `set` only after it has deleted its old replica.
  void free_leavers(GroupId id, const GroupEntry& group, NodeId lost, ReplicaSet& set) {
    const auto could_succeed = [this](NodeId host) { return map_.is_active(host) && !is_unfit(host); };
    if (std::none_of(group.leavers.begin(), group.leavers.end(), could_succeed)) return;
    // A missing voter weighs more than the hold of a reader, which may be gone for good.
    if (group.awaits_reader() && !group.target) commands_.emplace_back(ReleaseLeavers{id, group.revision});
    // Leavers wait for the end of the move, which may wait for the lost host: a recovered map can list a member that
    // the group has dropped. So a member that the move takes away stays instead.
    const std::vector<NodeId>& voters = group.members.voters;
    const auto can_stay = [&](NodeId host) { return !set.has(host) && is_up(host); };
    const auto stand_in = std::find_if(voters.begin(), voters.end(), can_stay);
    if (group.target && stand_in != voters.end()) set.replace(lost, *stand_in);
  }

  /// Takes the least useful voters away. It chooses anew if one that stays has become useless.
  void shrink(const GroupEntry& group, ReplicaSet& set) {
    const auto is_useless = [&](NodeId host) {
      return is_unfit(host) || hosts_.unreachable.contains(host) || contains(group.decliners, host);
    };
    const auto is_wasted = [&](NodeId host) { return !set.has(host) && !is_useless(host) && map_.is_active(host); };
    const auto is_kept_in_vain = [&](NodeId host) { return set.has(host) && is_useless(host); };
    const std::vector<NodeId>& voters = group.members.voters;
    if (voters.size() > group.factor && std::any_of(voters.begin(), voters.end(), is_wasted) &&
        std::any_of(voters.begin(), voters.end(), is_kept_in_vain)) {
      set.voters = voters;
    }
    const auto rank = [&](NodeId host) {
      return std::tuple(!group.members.has(host), is_useless(host), !map_.is_active(host), zone_mates(host, set),
                        map_.is_in_maintenance(host), loads_[host].replicas);
    };
    const auto is_better = [&rank](NodeId a, NodeId b) { return rank(a) < rank(b); };
    while (set.voters.size() > group.factor)
      set.voters.erase(std::max_element(set.voters.begin(), set.voters.end(), is_better));
  }

  /// Does nothing if a host of the target has enough to receive already.
  void begin_move(GroupId id, const GroupEntry& group, ReplicaSet target) {
    const std::vector<NodeId> hosts = target.all();
    const auto is_busy = [&](NodeId host) { return !group.needs(host) && loads_[host].is_busy(); };
    if (std::any_of(hosts.begin(), hosts.end(), is_busy)) return;
    for (const NodeId host : group.future().all()) --loads_[host].replicas;
    for (const NodeId host : hosts) {
      ++loads_[host].replicas;
      if (group.needs(host)) continue;
      loads_[host].receive(group);
      occupancy_.add(host, group);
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
      const bool is_left =
          !group.target && !group.awaits_reader() && std::any_of(group.leavers.begin(), group.leavers.end(), serves);
      if ((is_changing && has_quorum(group)) || is_left) is_settled = false;
      const std::vector<NodeId>& voters = group.members.voters;
      if (is_changing || group.state != State::running || !std::all_of(voters.begin(), voters.end(), serves)) continue;
      if (!has_quorum(group)) continue;
      if (std::none_of(voters.begin(), voters.end(), [this](NodeId host) { return is_unfit(host); }))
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
      if (to == NodeId{} || map_.is_in_maintenance(from)) continue;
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
  Occupancy occupancy_;
  std::map<NodeId, Load> loads_;
  std::vector<Command> commands_;
};

}  // namespace

std::vector<Command> plan(const ClusterMap& map, const Liveness& hosts, const Configuration& own) {
  return Planner(map, hosts).run(own);
}

}  // namespace libraft::placement
