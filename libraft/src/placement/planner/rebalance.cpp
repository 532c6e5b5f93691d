// The rules of a rebalance.
#include "placement/planner/draft.hpp"

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <ranges>
#include <unordered_map>
#include <utility>

namespace libraft::placement {
namespace {

/// Each needs a transfer of leadership, which holds the commands of its group back for a round trip or two.
constexpr std::size_t kLeaderMovesMax = 256;

struct MovableGroup {
  GroupId id;
  const GroupEntry* entry = nullptr;
};

/// Spreads the preferred leaders of groups over their hosts.
class LeaderBalance {
 public:
  LeaderBalance(const std::vector<MovableGroup>& movable, const std::map<NodeId, HostUse>& uses) : movable_(movable) {
    for (const auto& [id, use] : uses) {
      hosts_[id].leads = use.leads;
      open_.push_back(id);
    }
    for (const MovableGroup& group : movable) leaders_.push_back(group.entry->leader);
  }

  /// Returns new leaders for some groups. If there are none, no chain of changes brings two hosts closer together.
  std::map<GroupId, NodeId> run() {
    const auto leads_fewer = [this](NodeId a, NodeId b) { return hosts_.at(a).leads < hosts_.at(b).leads; };
    for (std::size_t group = 0; group < movable_.size() && changes_.size() < kLeaderMovesMax; ++group) {
      const std::vector<NodeId>& voters = movable_[group].entry->members.voters;
      const NodeId least = *std::min_element(voters.begin(), voters.end(), leads_fewer);
      const NodeId leader = leaders_[group];
      if (leader == NodeId{} || hosts_.at(leader).leads >= hosts_.at(least).leads + 2) change(group, least);
    }
    if (changes_.size() >= kLeaderMovesMax) return std::move(changes_);
    for (std::size_t group = 0; group < movable_.size(); ++group) hosts_.at(leaders_[group]).led.push_back(group);
    while (changes_.size() < kLeaderMovesMax) {
      std::erase_if(open_, [this](NodeId host) { return hosts_.at(host).is_closed; });
      if (open_.empty()) break;
      shift_from(*std::max_element(open_.begin(), open_.end(), leads_fewer));
    }
    return std::move(changes_);
  }

 private:
  struct Host {
    std::uint64_t leads = 0;
    std::vector<std::size_t> led;  ///< positions in `movable_`
    bool is_closed = false;        ///< no path from here ends at a host that leads two fewer than one that is open
  };

  void change(std::size_t group, NodeId leader) {
    if (const NodeId before = std::exchange(leaders_[group], leader); before != NodeId{}) --hosts_.at(before).leads;
    ++hosts_.at(leader).leads;
    changes_[movable_[group].id] = leader;
  }

  /// Looks for an augmenting path: hosts of which each hands a group to the next, the last one leading two fewer than
  /// `first`. That one leads the most of the open hosts. So after a search in vain, no later one needs these hosts.
  void shift_from(NodeId first) {
    std::unordered_map<NodeId, std::size_t> gets{{first, 0}};
    for (std::deque<NodeId> queue{first}; !queue.empty(); queue.pop_front()) {
      for (const std::size_t group : hosts_.at(queue.front()).led) {
        for (const NodeId host : movable_[group].entry->members.voters) {
          if (hosts_.at(host).is_closed || !gets.try_emplace(host, group).second) continue;
          if (hosts_.at(host).leads + 2 <= hosts_.at(first).leads) return hand_along(first, host, gets);
          queue.push_back(host);
        }
      }
    }
    for (const auto& each : gets) hosts_.at(each.first).is_closed = true;
  }

  void hand_along(NodeId first, NodeId last, const std::unordered_map<NodeId, std::size_t>& gets) {
    for (NodeId host = last; host != first;) {
      const std::size_t group = gets.at(host);
      const NodeId giver = leaders_[group];
      std::erase(hosts_.at(giver).led, group);
      hosts_.at(host).led.push_back(group);
      change(group, std::exchange(host, giver));
    }
  }

  const std::vector<MovableGroup>& movable_;
  std::vector<NodeId> leaders_;  // of each of `movable_`
  std::unordered_map<NodeId, Host> hosts_;
  std::vector<NodeId> open_;
  std::map<GroupId, NodeId> changes_;
};

bool is_changing(const GroupEntry& group) {
  return group.target || group.state == GroupEntry::State::founding ||
         (group.state == GroupEntry::State::running && group.seen_at == LogIndex{});
}

bool takes_share(const HostFacts& host) {
  return host.is_active && host.entry->has_joined && !host.entry->is_in_maintenance && !host.is_down && !host.is_full;
}

bool has_room(const HostFacts& host, const GroupEntry& group) {
  return takes_share(host) && !host.is_unfit && lack_for(*host.entry, host.use, group) == Lack::none;
}

/// Returns the host with the fewest replicas of each zone that a rebalance may fill, the emptiest first.
std::vector<const HostFacts*> emptiest_of_zones(const Draft& draft) {
  const GroupEntry smallest;
  std::vector<const HostFacts*> emptiest(draft.map.hosts.size() + 1);
  for (const HostFacts* const host : draft.candidates()) {
    const HostFacts*& best = emptiest[host->zone];
    if (has_room(*host, smallest) && (best == nullptr || host->use.planned < best->use.planned)) best = host;
  }
  std::erase(emptiest, nullptr);
  std::ranges::sort(emptiest, {}, [](const HostFacts* host) { return host->use.planned; });
  return emptiest;
}

/// Returns true if a replica should move: out of a shared zone, or to a host with at least two fewer. The move begins
/// unless that host has failed to join the group, or still has an old replica of it.
bool spread_replica(Draft& draft, GroupId id, const GroupEntry& group, const std::vector<const HostFacts*>& emptiest) {
  std::vector<NodeId> voters = group.members.voters;
  std::ranges::stable_sort(voters, std::greater(), [&draft](NodeId host) { return draft[host].use.planned; });
  bool is_blocked = false;
  for (const NodeId from : voters) {
    const HostFacts& source = draft[from];
    ReplicaSet set = group.members;
    std::erase(set.voters, from);
    const std::pair present(draft.zone_mates(source, set.voters), source.use.planned);
    const auto is_better = [&](const HostFacts* host) {
      const std::size_t itself = host->zone != 0 && set.has(host->id) ? 1 : 0;
      return std::pair(draft.zone_mates(*host, set.voters) + itself, host->use.planned + 1) < present;
    };
    // Most groups stay. One of these few zones is free of the other voters, unless there are no more.
    if (source.entry->is_in_maintenance || std::ranges::none_of(emptiest | std::views::take(voters.size()), is_better))
      continue;
    NodeId to = draft.best_host({id, group, set, from});
    if (to == NodeId{} || !is_better(&draft[to])) {
      const auto is_wanted = [&](NodeId host) {
        return !group.needs(host) && has_room(draft[host], group) && is_better(&draft[host]);
      };
      const auto failed_host = std::ranges::find_if(group.useless, is_wanted);
      const bool has_failed = failed_host != group.useless.end();
      is_blocked =
          is_blocked || has_failed || (!group.awaits_reader() && std::ranges::any_of(group.leavers, is_wanted));
      if (!has_failed || !draft.liveness.may_retry || contains(group.leavers, *failed_host)) continue;
      to = *failed_host;
    }
    set = group.members;
    set.replace(from, to);
    draft.move(id, group, std::move(set));
    return true;
  }
  return is_blocked;
}

/// A host that is held up may never delete its old replica, as on a disk that has failed or has no room for a copy.
bool has_moves_to_wait_for(const Draft& draft) {
  const auto will_leave = [&draft](NodeId host) {
    return draft[host].is_up && draft[host].is_active && draft[host].entry->condition.problem.empty();
  };
  return std::ranges::any_of(draft.unsettled, [&](GroupId id) {
    const GroupEntry& group = *draft.map.find(id);
    if (is_changing(group) && draft.has_quorum(group)) return true;
    return !group.target && !group.awaits_reader() && std::ranges::any_of(group.leavers, will_leave);
  });
}

/// A host that restarts, loads its groups or has yet to answer a new leader gets its share afterwards.
bool has_hosts_to_wait_for(const Draft& draft) {
  return std::ranges::any_of(draft.candidates(),
                             [](const HostFacts* host) { return takes_share(*host) && host->is_unfit; });
}

}  // namespace

void rebalance(Draft& draft) {
  std::vector<MovableGroup> movable;
  bool is_uneven = false;
  std::vector<const HostFacts*> emptiest = emptiest_of_zones(draft);
  for (const auto& [id, group] : draft.map.groups) {
    const auto serves = [&draft](NodeId host) { return draft[host].is_up && draft[host].is_active; };
    const auto can_lead = [&](NodeId host) { return !draft[host].is_unfit && !contains(group.useless, host); };
    if (is_changing(group) || group.state != GroupEntry::State::running) continue;
    if (!std::ranges::all_of(group.members.voters, serves) || !draft.has_quorum(group)) continue;
    if (std::ranges::all_of(group.members.voters, can_lead)) movable.push_back({id, &group});
    const std::size_t before = draft.commands.size();
    if (spread_replica(draft, id, group, emptiest)) is_uneven = true;
    if (is_uneven && draft.is_long()) return;
    if (draft.commands.size() != before) emptiest = emptiest_of_zones(draft);
  }
  if (is_uneven || has_hosts_to_wait_for(draft)) return;
  if (has_moves_to_wait_for(draft)) return;
  for (const auto& [id, leader] : LeaderBalance(movable, draft.map.groups.uses()).run()) {
    const GroupEntry& group = *draft.map.find(id);
    draft.commands.emplace_back(MoveGroup{id, group.revision, group.members, leader});
  }
  if (draft.commands.empty()) draft.commands.emplace_back(EndRebalance{draft.map.rebalance});
}

}  // namespace libraft::placement
