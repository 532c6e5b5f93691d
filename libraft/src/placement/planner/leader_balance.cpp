#include "placement/planner/leader_balance.hpp"

#include <algorithm>
#include <deque>
#include <unordered_map>
#include <utility>

namespace libraft::placement {
namespace {

class LeaderBalance {
 public:
  LeaderBalance(const std::vector<MovableGroup>& movable, const std::map<NodeId, HostUse>& uses) : movable_(movable) {
    for (const auto& [id, use] : uses) {
      hosts_[id].leads = use.leads;
      open_.push_back(id);
    }
    for (const MovableGroup& group : movable) leaders_.push_back(group.entry->leader);
  }

  std::map<GroupId, NodeId> run(std::size_t changes_max) {
    const auto leads_fewer = [this](NodeId a, NodeId b) { return hosts_.at(a).leads < hosts_.at(b).leads; };
    for (std::size_t group = 0; group < movable_.size() && changes_.size() < changes_max; ++group) {
      const std::vector<NodeId>& voters = movable_[group].entry->members.voters;
      const NodeId least = *std::min_element(voters.begin(), voters.end(), leads_fewer);
      const NodeId leader = leaders_[group];
      if (leader == NodeId{} || hosts_.at(leader).leads >= hosts_.at(least).leads + 2) change(group, least);
    }
    if (changes_.size() >= changes_max) return std::move(changes_);
    for (std::size_t group = 0; group < movable_.size(); ++group) hosts_.at(leaders_[group]).led.push_back(group);
    while (changes_.size() < changes_max) {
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

}  // namespace

std::map<GroupId, NodeId> balance_leaders(const std::vector<MovableGroup>& movable,
                                          const std::map<NodeId, HostUse>& uses, std::size_t changes_max) {
  return LeaderBalance(movable, uses).run(changes_max);
}

}  // namespace libraft::placement
