#include "placement/planner/planner.hpp"

#include "core/members.hpp"
#include "placement/map/room.hpp"
#include "placement/planner/host_table.hpp"
#include "placement/planner/leader_balance.hpp"
#include "placement/planner/occupancy.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <tuple>
#include <utility>

namespace libraft::placement {
namespace {

using State = GroupEntry::State;

/// Each needs a transfer of leadership, which holds the commands of its group back for a round trip or two.
constexpr std::size_t kLeaderMovesMax = 256;
// These keep a round short. The next one goes on.
constexpr std::size_t kPlacementsMax = 2000;
/// Includes the moves that cannot begin, because their hosts have enough to receive.
constexpr std::size_t kMovesMax = 256;

/// Breaks ties differently for each group, so that the peers of a host, which rebuild its replicas, are many.
std::uint64_t scatter(GroupId group, NodeId host) {
  const std::uint64_t mixed = (group.value * 0x9e3779b97f4a7c15u ^ host.value) * 0xbf58476d1ce4e5b9u;
  return (mixed ^ mixed >> 31) * 0x94d049bb133111ebu;
}

class Planner {
 public:
  Planner(const ClusterMap& map, const Liveness& hosts)
      : map_(map), liveness_(hosts), hosts_(map, hosts), unsettled_(map.groups.unsettled()) {
    for (const GroupId id : unsettled_) {
      const GroupEntry& group = *map.find(id);
      if (!group.target || !has_quorum(group)) continue;
      for (const NodeId host : group.target->all()) {
        if (!group.members.has(host)) hosts_[host].receive(group);
      }
    }
  }

  std::vector<Command> run(const Configuration& own) {
    note_hosts(own);
    const bool may_place = knows_hosts();
    const auto look_at = [&](GroupId id, const GroupEntry& group) {
      if (group.state == State::wanted && may_place && commands_.size() < kPlacementsMax) place(id, group);
      if (group.state == State::running && group.seen_at != LogIndex{} && !group.is_gone()) repair(id, group);
    };
    if (has_host_to_relieve()) {
      for (const auto& [id, group] : map_.groups) look_at(id, group);
    } else {
      for (const GroupId id : unsettled_) look_at(id, *map_.find(id));
    }
    if (map_.rebalance != LogIndex{} && commands_.empty()) rebalance();
    for (const GroupId id : unsettled_) {
      const GroupEntry& group = *map_.find(id);
      if (group.state == State::deleted && group.leavers.empty()) commands_.emplace_back(ForgetGroup{id});
    }
    return std::move(commands_);
  }

 private:
  [[nodiscard]] bool is_up(NodeId host) const { return hosts_[host].is_up; }
  [[nodiscard]] bool is_down(NodeId host) const { return hosts_[host].is_down; }
  [[nodiscard]] bool is_unfit(NodeId host) const { return hosts_[host].is_unfit; }
  [[nodiscard]] bool is_active(NodeId host) const { return hosts_[host].is_active; }
  [[nodiscard]] bool is_lost(NodeId host, const GroupEntry& group) const {
    return hosts_[host].is_dead || (liveness_.may_replace && contains(group.useless, host));
  }
  [[nodiscard]] bool has_quorum(const GroupEntry& group) const {
    const std::vector<NodeId>& voters = group.members.voters;
    const auto up = std::count_if(voters.begin(), voters.end(), [&](NodeId host) {
      return is_up(host) && !contains(group.decliners, host) && !contains(group.useless, host);
    });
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
      if (is_down(id) ? !may_be_member(id) : hosts_[id].use.stored == 0) commands_.emplace_back(ForgetHost{id});
    }
  }

  /// A group may have reached an earlier target unreported. So its leavers count until the move ends.
  [[nodiscard]] bool may_be_member(NodeId host) const {
    return is_needed(map_, host) || std::any_of(unsettled_.begin(), unsettled_.end(), [&](GroupId id) {
             const GroupEntry& group = *map_.find(id);
             return group.target && contains(group.leavers, host);
           });
  }

  /// Returns true if groups that are settled may need a move.
  [[nodiscard]] bool has_host_to_relieve() const {
    const std::map<NodeId, HostUse>& uses = map_.groups.uses();
    return std::any_of(uses.begin(), uses.end(), [this](const auto& each) {
      return each.second.planned != 0 && (!is_active(each.first) || hosts_[each.first].is_dead);
    });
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

  /// Returns the best host for another replica beside `set`, or zero. Only a new group may get an unfit one.
  /// `except` is the host that a rebalance relieves.
  [[nodiscard]] NodeId best_host(GroupId id, const GroupEntry& group, const ReplicaSet& set, NodeId except = {}) const {
    NodeId best;
    std::tuple<bool, bool, bool, std::size_t, bool, bool, std::uint64_t, std::uint64_t> best_rank;
    const auto is_absent = [](const HostFacts& host) { return !host.is_up || host.is_unfit; };
    const auto absent =
        std::count_if(set.voters.begin(), set.voters.end(), [&](NodeId host) { return is_absent(hosts_[host]); });
    const bool decides_quorum = 2 * static_cast<std::uint64_t>(absent + 1) >= group.factor;
    const HostTable::Zones zones = hosts_.zones_of(set.voters);
    for (const HostFacts* const host : hosts_.candidates()) {
      const HostEntry& entry = *host->entry;
      const Lack lack = group.needs(host->id) ? Lack::none : lack_for(entry, host->use, group);
      const bool is_full = lack == Lack::space || host->is_full;
      const bool is_ready = group.state == State::wanted || (entry.has_joined && !host->is_unfit && !is_full);
      const bool has_failed = contains(group.useless, host->id);
      if (lack == Lack::groups_max || !is_ready || (except != NodeId{} && (entry.is_in_maintenance || has_failed)))
        continue;
      if (host->id == except || set.has(host->id) || contains(group.leavers, host->id)) continue;
      if (has_failed && group.members.has(host->id)) continue;
      // A host that only restarts must not cost a group its third zone.
      const std::tuple rank(has_failed, host->is_down || is_full, decides_quorum && is_absent(*host),
                            zones.mates_of(*host), host->is_unfit, entry.is_in_maintenance, host->use.planned,
                            scatter(id, host->id));
      if (best != NodeId{} && rank >= best_rank) continue;
      best = host->id;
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
      return std::tuple(is_unfit(host), map_.is_in_maintenance(host), hosts_[host].use.leads);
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
      ++hosts_[host].use.planned;
      hosts_[host].store(group);
    }
    ++hosts_[leader].use.leads;
    commands_.emplace_back(PlaceGroup{id, std::move(set.voters), leader});
  }

  /// Gives up a move to a host that is lost, full or of no use, replaces the voters that leave or are lost, and
  /// corrects their number.
  void repair(GroupId id, const GroupEntry& group) {
    if (!group.target && (moves_ >= kMovesMax || !has_quorum(group))) return;
    const std::vector<NodeId> future = group.future().all();
    const bool is_hopeless = std::any_of(future.begin(), future.end(), [&](NodeId host) {
      return !group.members.has(host) &&
             (is_down(host) || !is_active(host) || hosts_[host].is_full || contains(group.useless, host));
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
      if (is_active(host) && !(is_lost(host, group) && group.members.has(host) && has_quorum(group))) continue;
      ReplicaSet others = set;
      std::erase(others.voters, host);
      const NodeId successor = best_host(id, group, others);
      if (successor != NodeId{}) set.replace(host, successor);
      const bool is_missing = is_down(host) || is_lost(host, group);
      if (successor == NodeId{} && is_missing && contains(set.voters, host)) free_leavers(id, group, host, set);
      if (!map_.is_active(host)) std::erase(set.learners, host);
    }
    fill(id, group, set);
    // The group may have reached its target unreported. So the target loses a voter only if one of its hosts is down.
    const bool may_shrink = std::any_of(future.begin(), future.end(), [this](NodeId host) { return is_down(host); });
    if (set.voters.size() < std::min<std::uint64_t>(group.future().voters.size(), group.factor) && !may_shrink) return;
    // For the same reason, it does not go back to a silent host: the new one could not take that place again.
    const auto is_silent = [&](NodeId host) { return !is_up(host) && !group.future().has(host); };
    if (set != group.future() && std::none_of(set.voters.begin(), set.voters.end(), is_silent))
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
    const auto can_stay = [&](NodeId host) { return !set.has(host) && is_up(host) && !is_lost(host, group); };
    const auto stand_in = std::find_if(voters.begin(), voters.end(), can_stay);
    if (group.target && stand_in != voters.end()) set.replace(lost, *stand_in);
  }

  /// Takes the least useful voters away. It chooses anew if one that stays has become useless.
  void shrink(const GroupEntry& group, ReplicaSet& set) {
    const auto is_useless = [&](NodeId host) {
      return is_unfit(host) || liveness_.unreachable.contains(host) || contains(group.decliners, host) ||
             contains(group.useless, host);
    };
    const auto is_wasted = [&](NodeId host) { return !set.has(host) && !is_useless(host) && map_.is_active(host); };
    const auto is_kept_in_vain = [&](NodeId host) { return set.has(host) && is_useless(host); };
    const std::vector<NodeId>& voters = group.members.voters;
    if (voters.size() > group.factor && std::any_of(voters.begin(), voters.end(), is_wasted) &&
        std::any_of(voters.begin(), voters.end(), is_kept_in_vain)) {
      set.voters = voters;
    }
    const auto rank = [&](NodeId host) {
      return std::tuple(!group.members.has(host), is_useless(host), !map_.is_active(host),
                        hosts_.zones_of(set.voters).mates_of(hosts_[host]), map_.is_in_maintenance(host),
                        hosts_[host].use.planned);
    };
    const auto is_better = [&rank](NodeId a, NodeId b) { return rank(a) < rank(b); };
    while (set.voters.size() > group.factor)
      set.voters.erase(std::max_element(set.voters.begin(), set.voters.end(), is_better));
  }

  /// Does nothing if a host of the target has enough to receive already.
  void begin_move(GroupId id, const GroupEntry& group, ReplicaSet target) {
    ++moves_;
    const std::vector<NodeId> hosts = target.all();
    const auto is_busy = [&](NodeId host) { return !group.needs(host) && hosts_[host].is_busy(); };
    if (std::any_of(hosts.begin(), hosts.end(), is_busy)) return;
    for (const NodeId host : group.future().all()) --hosts_[host].use.planned;
    for (const NodeId host : hosts) {
      ++hosts_[host].use.planned;
      if (group.needs(host)) continue;
      hosts_[host].receive(group);
      hosts_[host].store(group);
    }
    const bool keeps_leader = contains(target.voters, group.leader);
    const NodeId leader = keeps_leader ? group.leader : least_leading(target.voters);
    if (!keeps_leader) ++hosts_[leader].use.leads;
    commands_.emplace_back(MoveGroup{id, group.revision, std::move(target), leader});
  }

  // The rebalance: first the replicas, then the leaders.

  [[nodiscard]] static bool is_changing(const GroupEntry& group) {
    return group.target || group.state == State::founding ||
           (group.state == State::running && group.seen_at == LogIndex{});
  }

  /// A host that is held up may never delete its old replica, as on a disk that has failed or has no room for a copy.
  [[nodiscard]] bool has_moves_to_wait_for() const {
    const auto will_leave = [this](NodeId host) {
      return is_up(host) && is_active(host) && map_.find(host)->condition.problem.empty();
    };
    return std::any_of(unsettled_.begin(), unsettled_.end(), [&](GroupId id) {
      const GroupEntry& group = *map_.find(id);
      if (is_changing(group) && has_quorum(group)) return true;
      return !group.target && !group.awaits_reader() &&
             std::any_of(group.leavers.begin(), group.leavers.end(), will_leave);
    });
  }

  void rebalance() {
    std::vector<MovableGroup> movable;
    bool has_spread = false;
    std::vector<const HostFacts*> emptiest = hosts_.emptiest_of_zones();
    for (const auto& [id, group] : map_.groups) {
      const auto serves = [this](NodeId host) { return is_up(host) && is_active(host); };
      const std::vector<NodeId>& voters = group.members.voters;
      if (is_changing(group) || group.state != State::running) continue;
      if (!std::all_of(voters.begin(), voters.end(), serves) || !has_quorum(group)) continue;
      const auto cannot_lead = [&, &entry = group](NodeId host) {
        return is_unfit(host) || contains(entry.useless, host);
      };
      if (std::none_of(voters.begin(), voters.end(), cannot_lead)) movable.push_back({id, &group});
      const std::size_t before = commands_.size();
      if (spread(id, group, emptiest)) has_spread = true;
      if (has_spread && moves_ >= kMovesMax) return;
      if (commands_.size() != before) emptiest = hosts_.emptiest_of_zones();
    }
    if (has_spread || has_moves_to_wait_for()) return;
    for (const auto& [id, leader] : balance_leaders(movable, map_.groups.uses(), kLeaderMovesMax)) {
      const GroupEntry& group = *map_.find(id);
      commands_.emplace_back(MoveGroup{id, group.revision, group.members, leader});
    }
    if (commands_.empty()) commands_.emplace_back(EndRebalance{map_.rebalance});
  }

  /// Returns true if a replica should move: out of a shared zone, or to a host with at least two fewer.
  bool spread(GroupId id, const GroupEntry& group, const std::vector<const HostFacts*>& emptiest) {
    std::vector<NodeId> voters = group.members.voters;
    std::stable_sort(voters.begin(), voters.end(),
                     [this](NodeId a, NodeId b) { return hosts_[a].use.planned > hosts_[b].use.planned; });
    for (const NodeId from : voters) {
      const HostFacts& source = hosts_[from];
      ReplicaSet set = group.members;
      std::erase(set.voters, from);
      const HostTable::Zones zones = hosts_.zones_of(set.voters);
      const auto is_better = [&](const HostFacts* host) {
        return std::pair(zones.mates_in(host->zone), host->use.planned + 1) <
               std::pair(zones.mates_of(source), source.use.planned);
      };
      // Most groups stay. One of these few zones is free of the other voters, unless there are no more.
      const auto zones_end = emptiest.begin() + static_cast<std::ptrdiff_t>(std::min(emptiest.size(), voters.size()));
      if (source.entry->is_in_maintenance || std::none_of(emptiest.begin(), zones_end, is_better)) continue;
      const NodeId to = best_host(id, group, set, from);
      if (to == NodeId{} || !is_better(&hosts_[to])) continue;
      set = group.members;
      set.replace(from, to);
      begin_move(id, group, std::move(set));
      return true;
    }
    return false;
  }

  const ClusterMap& map_;
  const Liveness& liveness_;
  HostTable hosts_;
  const std::vector<GroupId> unsettled_;
  std::size_t moves_ = 0;  // see kMovesMax
  std::vector<Command> commands_;
};

}  // namespace

std::vector<Command> plan(const ClusterMap& map, const Liveness& hosts, const Configuration& own) {
  return Planner(map, hosts).run(own);
}

/// Release 0.13.0 has left a restored group without a number, if the map had forgotten its deletion.
std::vector<Command> plan_growth(const ClusterMap& map, std::size_t own_voters) {
  // A recovered placement group begins with one voter, however large its cluster is.
  const auto has_data = [](const auto& each) { return each.second.stored != 0; };
  const std::size_t hosts_before =
      std::max(own_voters, static_cast<std::size_t>(std::ranges::count_if(map.groups.uses(), has_data)));
  const auto counts = [&map](const auto& each) { return map.is_active(each.first) && each.second.has_joined; };
  const std::uint64_t wanted =
      std::min(kDefaultReplicas, static_cast<std::size_t>(std::ranges::count_if(map.hosts, counts)));
  std::set<std::uint64_t> too_low;
  for (const auto& [factor, groups] : map.groups.factors()) {
    const bool grows = factor < wanted && (factor == 0 || factor >= hosts_before);
    if (grows && !refusal_of_growth(map, {0, wanted - factor, wanted})) too_low.insert(factor);
  }
  if (too_low.empty()) return {};
  std::vector<Command> commands;
  for (const auto& [id, group] : map.groups) {
    if (!group.is_gone() && too_low.contains(group.factor)) commands.emplace_back(SetFactor{id, wanted});
  }
  return commands;
}

}  // namespace libraft::placement
