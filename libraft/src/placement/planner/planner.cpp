// The rules for hosts, for new groups and for repairs, as the checkers of PD.
#include "placement/planner/planner.hpp"

#include "core/members.hpp"
#include "placement/map/room.hpp"
#include "placement/planner/draft.hpp"

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

namespace libraft::placement {
namespace {

using State = GroupEntry::State;

/// Keeps a round short. The next one goes on.
constexpr std::size_t kPlacementsMax = 2000;

// Hosts.

void note_own_members(Draft& draft, const Configuration& own) {
  for (const NodeId id : core::members(own)) {
    const std::string& address = core::find(own, id)->address;
    const HostEntry* const host = draft.map.find(id);
    if (host == nullptr || host->is_moving == (host->address == address))
      draft.commands.emplace_back(ReportHost{id, address});
  }
}

/// A group may have reached an earlier target unreported. So its leavers count until the move ends.
bool may_be_member(const Draft& draft, NodeId host) {
  return is_needed(draft.map, host) || std::ranges::any_of(draft.unsettled, [&](GroupId id) {
           return draft.map.find(id)->target && contains(draft.map.find(id)->leavers, host);
         });
}

void forget_drained_hosts(Draft& draft, const Configuration& own) {
  for (const auto& [id, host] : draft.map.hosts) {
    if (host.state != HostEntry::State::draining || core::find(own.voters, id) != nullptr) continue;
    if (draft[id].is_down ? !may_be_member(draft, id) : draft[id].use.stored == 0)
      draft.commands.emplace_back(ForgetHost{id});
  }
}

/// Returns true if groups that are settled may need a move.
bool has_host_to_relieve(const Draft& draft) {
  return std::ranges::any_of(draft.map.groups.uses(), [&draft](const auto& each) {
    return each.second.planned != 0 && (!draft[each.first].is_active || draft[each.first].is_dead);
  });
}

/// A host that has not joined may have a group with the same id, or share a zone.
bool knows_hosts(const Draft& draft) {
  const ClusterMap& map = draft.map;
  const bool has_zones = std::ranges::any_of(map.hosts, [](const auto& each) { return !each.second.zone.empty(); });
  return draft.commands.empty() && std::ranges::none_of(map.hosts, [&](const auto& each) {
           const HostFacts& host = draft[each.first];
           return host.is_active && !each.second.has_joined &&
                  (host.is_up || map.has_adopted || (has_zones && !host.is_down));
         });
}

/// The rules for one group. Each changes `set_`, the hosts that it should have.
class GroupRules {
 public:
  GroupRules(Draft& draft, GroupId id, const GroupEntry& group) : draft_(draft), id_(id), group_(group) {}

  void place() {
    fill(set_);
    if (set_.voters.size() >= group_.factor && !set_.voters.empty()) draft_.place(id_, group_, std::move(set_.voters));
  }

  void repair() {
    if (!group_.target && (draft_.is_long() || !draft_.has_quorum(group_))) return;
    set_ = is_move_hopeless() ? group_.members : group_.future();
    spread_after_restore();
    shrink();
    replace_leaving_and_lost();
    fill(set_);
    if (set_ == group_.future() || !keeps_voters() || !keeps_working_voters() || !avoids_silent_hosts()) return;
    draft_.move(id_, group_, std::move(set_));
  }

 private:
  [[nodiscard]] bool is_lost(NodeId host) const {
    return draft_[host].is_dead || (draft_.liveness.may_replace && contains(group_.useless, host));
  }

  [[nodiscard]] bool is_move_hopeless() const {
    return std::ranges::any_of(group_.future().all(), [this](NodeId id) {
      const HostFacts& host = draft_[id];
      return !group_.members.has(id) &&
             (host.is_down || !host.is_active || host.is_full || contains(group_.useless, id));
    });
  }

  /// A learner gets a vote only if no other host can. An operator has added it, or a recovery has cut its move short.
  [[nodiscard]] NodeId best_host(const ReplicaSet& others, bool is_for_voter) const {
    const NodeId host = draft_.best_host({id_, group_, others});
    if (host != NodeId{} || !is_for_voter || others.learners.empty()) return host;
    const ReplicaSet voters{others.voters, {}};
    return draft_.best_host({id_, group_, voters});
  }

  /// Adds voters until the group has as many as it should, or no host is left.
  void fill(ReplicaSet& set) const {
    while (set.voters.size() < group_.factor) {
      const NodeId host = best_host(set, true);
      if (host == NodeId{}) return;
      std::erase(set.learners, host);
      set.voters.insert(std::ranges::upper_bound(set.voters, host), host);
    }
  }

  /// One host restores all groups, and cannot keep them all.
  void spread_after_restore() {
    if (group_.source == 0 || group_.target || set_.voters.size() != 1 || group_.factor <= 1) return;
    ReplicaSet spread;
    fill(spread);
    if (spread.voters.size() == group_.factor) set_ = std::move(spread);
  }

  /// Takes the least useful voters away. It chooses anew if one that stays has become useless.
  void shrink() {
    if (!group_.is_shrinking) return;
    const auto is_useless = [this](NodeId host) {
      return draft_[host].is_unfit || draft_.liveness.unreachable.contains(host) || contains(group_.decliners, host) ||
             contains(group_.useless, host);
    };
    const auto is_wasted = [&](NodeId host) { return !set_.has(host) && !is_useless(host) && draft_[host].is_active; };
    const auto is_kept_in_vain = [&](NodeId host) { return set_.has(host) && is_useless(host); };
    const std::vector<NodeId>& voters = group_.members.voters;
    if (voters.size() > group_.factor && std::ranges::any_of(voters, is_wasted) &&
        std::ranges::any_of(voters, is_kept_in_vain)) {
      set_.voters = voters;
    }
    const auto rank = [&](NodeId id) {
      const HostFacts& host = draft_[id];
      return std::tuple(!group_.members.has(id), is_useless(id), !host.is_active, draft_.zone_mates(host, set_.voters),
                        draft_.map.is_in_maintenance(id), host.use.planned);
    };
    while (set_.voters.size() > group_.factor) set_.voters.erase(std::ranges::max_element(set_.voters, {}, rank));
  }

  void replace_leaving_and_lost() {
    for (const NodeId host : set_.all()) {
      if (draft_[host].is_active && !(is_lost(host) && group_.members.has(host) && draft_.has_quorum(group_))) continue;
      ReplicaSet others = set_;
      std::erase(others.voters, host);
      if (const NodeId successor = best_host(others, contains(set_.voters, host)); successor != NodeId{}) {
        std::erase(set_.learners, successor);
        set_.replace(host, successor);
      } else if ((draft_[host].is_down || is_lost(host)) && contains(set_.voters, host)) {
        free_leavers(host);
      }
      if (!draft_[host].is_active) std::erase(set_.learners, host);
    }
  }

  /// A leaver can succeed the `lost` voter only after it has deleted its old replica.
  void free_leavers(NodeId lost) {
    const auto could_succeed = [this](NodeId host) { return draft_[host].is_active && !draft_[host].is_unfit; };
    if (std::ranges::none_of(group_.leavers, could_succeed)) return;
    // A missing voter weighs more than the hold of a reader, which may be gone for good.
    if (group_.awaits_reader() && !group_.target) draft_.commands.emplace_back(ReleaseLeavers{id_, group_.revision});
    // Leavers wait for the end of the move, which may wait for the lost host: a recovered map can list a member that
    // the group has dropped. So a member that the move takes away stays instead.
    const auto can_stay = [this](NodeId host) { return !set_.has(host) && draft_[host].is_up && !is_lost(host); };
    const auto stand_in = std::ranges::find_if(group_.members.voters, can_stay);
    if (group_.target && stand_in != group_.members.voters.end()) set_.replace(lost, *stand_in);
  }

  /// The group may have reached its target unreported. So the target loses a voter only if one of its hosts is down.
  [[nodiscard]] bool keeps_voters() const {
    return set_.voters.size() >= std::min<std::uint64_t>(group_.future().voters.size(), group_.factor) ||
           std::ranges::any_of(group_.future().all(), [this](NodeId host) { return draft_[host].is_down; });
  }

  /// For the same reason, it does not go back to a silent host: the new one could not take that place again.
  [[nodiscard]] bool avoids_silent_hosts() const {
    return std::ranges::all_of(set_.voters,
                               [this](NodeId host) { return draft_[host].is_up || group_.future().has(host); });
  }

  /// No move lowers the number of failures that the group survives, unless the user has asked for fewer voters.
  [[nodiscard]] bool keeps_working_voters() const {
    const auto works = [this](NodeId host) {
      return draft_[host].is_up && !(group_.members.has(host) && contains(group_.useless, host));
    };
    const auto working = [&works](const ReplicaSet& set) {
      return static_cast<std::uint64_t>(std::ranges::count_if(set.voters, works));
    };
    return working(set_) >= std::min(working(group_.members), group_.factor);
  }

  Draft& draft_;
  const GroupId id_;
  const GroupEntry& group_;
  ReplicaSet set_;
};

}  // namespace

std::vector<Command> plan(const ClusterMap& map, const Liveness& hosts, const Configuration& own) {
  Draft draft(map, hosts);
  note_own_members(draft, own);
  forget_drained_hosts(draft, own);
  const bool may_place = knows_hosts(draft);
  const auto look_at = [&](GroupId id, const GroupEntry& group) {
    GroupRules rules(draft, id, group);
    if (group.state == State::wanted && may_place && draft.commands.size() < kPlacementsMax) rules.place();
    if (group.state == State::running && group.seen_at != LogIndex{} && !group.is_gone()) rules.repair();
  };
  if (has_host_to_relieve(draft)) {
    for (const auto& [id, group] : map.groups) look_at(id, group);
  } else {
    for (const GroupId id : draft.unsettled) look_at(id, *map.find(id));
  }
  if (map.rebalance != LogIndex{} && draft.commands.empty()) rebalance(draft);
  for (const GroupId id : draft.unsettled) {
    const GroupEntry& group = *map.find(id);
    if (group.state == State::deleted && group.leavers.empty()) draft.commands.emplace_back(ForgetGroup{id});
  }
  return std::move(draft.commands);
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
