#include "placement/planner/leader_balance.hpp"

#include <algorithm>
#include <deque>
#include <utility>

namespace libraft::placement {
namespace {

class LeaderBalance {
 public:
  LeaderBalance(const ClusterMap& map, const std::vector<GroupId>& movable, std::map<NodeId, std::size_t> leads)
      : map_(map), movable_(movable), leads_(std::move(leads)) {}

  std::map<GroupId, NodeId> run(std::size_t changes_max) {
    for (const GroupId group : movable_) {
      if (changes_.size() >= changes_max) break;
      const std::vector<NodeId>& voters = map_.find(group)->members.voters;
      const NodeId least =
          *std::min_element(voters.begin(), voters.end(), [this](NodeId a, NodeId b) { return leads_[a] < leads_[b]; });
      const NodeId leader = leader_of(group);
      if (leader == NodeId{} || leads_[leader] >= leads_[least] + 2) change(group, least);
    }
    const auto has_chain = [this](const auto& host) { return shift_from(host.first); };
    while (changes_.size() < changes_max && std::any_of(leads_.begin(), leads_.end(), has_chain)) continue;
    return std::move(changes_);
  }

 private:
  [[nodiscard]] NodeId leader_of(GroupId group) const {
    const auto changed = changes_.find(group);
    return changed != changes_.end() ? changed->second : map_.find(group)->leader;
  }

  void change(GroupId group, NodeId leader) {
    if (const NodeId before = leader_of(group); before != NodeId{}) --leads_[before];
    ++leads_[leader];
    changes_[group] = leader;
  }

  /// Looks for an augmenting path: hosts of which each hands a group to the next, the last one leading two fewer than
  /// `first`. Returns false if there is none.
  bool shift_from(NodeId first) {
    std::map<NodeId, std::vector<GroupId>> led;
    for (const GroupId group : movable_) led[leader_of(group)].push_back(group);
    std::map<NodeId, GroupId> gets{{first, {}}};
    for (std::deque<NodeId> queue{first}; !queue.empty(); queue.pop_front()) {
      for (const GroupId group : led[queue.front()]) {
        for (NodeId host : map_.find(group)->members.voters) {
          if (!gets.try_emplace(host, group).second) continue;
          queue.push_back(host);
          if (leads_.at(host) + 2 > leads_.at(first)) continue;
          while (host != first) {
            const NodeId giver = leader_of(gets.at(host));
            change(gets.at(host), host);
            host = giver;
          }
          return true;
        }
      }
    }
    return false;
  }

  const ClusterMap& map_;
  const std::vector<GroupId>& movable_;
  std::map<NodeId, std::size_t> leads_;
  std::map<GroupId, NodeId> changes_;
};

}  // namespace

std::map<GroupId, NodeId> balance_leaders(const ClusterMap& map, const std::vector<GroupId>& movable,
                                          std::map<NodeId, std::size_t> leads, std::size_t changes_max) {
  return LeaderBalance(map, movable, std::move(leads)).run(changes_max);
}

}  // namespace libraft::placement
