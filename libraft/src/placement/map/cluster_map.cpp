#include "placement/map/cluster_map.hpp"

#include "placement/map/old_rules.hpp"
#include "placement/map/room.hpp"

#include <algorithm>
#include <functional>
#include <utility>

namespace libraft::placement {
namespace {

using GroupState = GroupEntry::State;
using HostState = HostEntry::State;

/// A replica of a history that is older still counts as that of another cluster, which also sets it aside.
constexpr std::size_t kAncestorsMax = 16;

void add_ancestor(std::vector<Incarnation>& ancestors, Incarnation founder) {
  if (ancestors.size() == kAncestorsMax) ancestors.erase(ancestors.begin());
  ancestors.push_back(founder);
}

/// Applies the commands of one entry.
class Change {
 public:
  Change(ClusterMap& map, LogIndex at, ReplayRules rules) : map_(map), at_(at), rules_(rules) {}

  void apply(const Command& command) {
    std::visit(*this, command);
    if (edited_) store(edited_->first, std::move(edited_->second));
    edited_.reset();
  }

  void operator()(const AddHost& command) {
    HostEntry& host = map_.hosts.try_emplace(command.host, HostEntry{command.address}).first->second;
    if (host.state == HostState::removed) return;
    host.state = HostState::active;
    if (std::exchange(host.address, command.address) != command.address) host.has_moved = host.is_moving = true;
  }
  void operator()(const ReportHost& report) {
    HostEntry& host = map_.hosts.try_emplace(report.host, HostEntry{report.address}).first->second;
    if (host.is_moving && host.address != report.address) return;
    host.is_moving = false;
    if (std::exchange(host.address, report.address) != report.address) host.has_moved = true;
  }
  void operator()(const JoinHost& command) {
    const auto found = map_.hosts.find(command.host);
    if (found == map_.hosts.end()) return;
    found->second.has_joined = true;
    found->second.zone = command.zone;
    found->second.groups_max = command.groups_max;
  }
  void operator()(const DrainHost& command) {
    const auto is_other = [&](const auto& each) { return each.first != command.host && map_.is_active(each.first); };
    if (!map_.is_active(command.host) || std::none_of(map_.hosts.begin(), map_.hosts.end(), is_other)) return;
    if (rules_.checks_room() && refusal_of_drain(map_, command.host)) return;
    map_.hosts.at(command.host).state = HostState::draining;
  }
  void operator()(const ForgetHost& command) {
    const HostEntry* const host = map_.find(command.host);
    if (host == nullptr || host->state != HostState::draining || is_needed(map_, command.host)) return;
    map_.hosts.at(command.host).state = HostState::removed;
    const auto lists_it = [&](const GroupEntry& group) {
      return contains(group.leavers, command.host) || contains(group.useless, command.host);
    };
    edit_each(lists_it, [&](GroupEntry& group) {
      std::erase(group.leavers, command.host);
      std::erase(group.useless, command.host);
    });
  }

  void operator()(const WantGroup& command) {
    if (find(command.group) != nullptr || !has_room_for({1, command.factor, command.factor})) return;
    map_.groups.put(command.group, GroupEntry{.factor = command.factor, .revision = at_});
  }
  void operator()(const PlaceGroup& command) {
    GroupEntry* const group = find(command.group);
    const auto is_active = [this](NodeId host) { return map_.is_active(host); };
    if (group == nullptr || group->state != GroupState::wanted) return;
    if (!std::all_of(command.voters.begin(), command.voters.end(), is_active)) return;
    group->state = GroupState::founding;
    group->leader = command.leader;
    note_excess(*group, command.voters.size());
    set_members(*group, {command.voters});
  }
  /// Another host may take a restore over from one that is leaving.
  void operator()(const RestoreGroup& command) {
    if (!map_.is_active(command.host)) return;
    const bool is_new = map_.find(command.group) == nullptr;
    GroupEntry& group = find_or_add(command.group);
    const bool is_abandoned = group.state == GroupState::restoring && group.source == command.source &&
                              group.ancestors.empty() && !map_.is_active(group.members.voters.front()) &&
                              !contains(group.leavers, command.host);
    if (!is_new && !is_abandoned) return;
    group.state = GroupState::restoring;
    group.factor = command.factor;
    group.source = command.source;
    set_members(group, {{command.host}});
  }
  void operator()(const DeleteGroup& command) {
    GroupEntry* const group = find(command.group);
    if (group == nullptr || group->state == GroupState::deleted) return;
    group->state = GroupState::deleted;
    set_members(*group, {});
  }

  /// The group may have reached the old target already. So its hosts keep their data until the new one is reached.
  void operator()(const MoveGroup& command) {
    GroupEntry* const group = find(command.group);
    if (group == nullptr || group->state != GroupState::running || group->revision != command.revision) return;
    for (const NodeId host : command.target.all()) {
      if (!group->needs(host) && (!map_.is_active(host) || contains(group->leavers, host))) return;
    }
    group->leader = command.leader;
    std::erase_if(group->useless, [&](NodeId host) { return command.target.has(host) && !group->needs(host); });
    note_excess(*group, command.target.voters.size());
    set_target(*group, command.target);
  }

  void operator()(const ReportGroup& report) {
    const ReplicaSet members = replica_set_of(report.voters, report.learners);
    GroupEntry& group = find_or_add(report.group);
    if (!is_news(group, report, members)) return;
    for (const auto* peers : {&report.voters, &report.learners}) {
      for (const Peer& peer : *peers) map_.hosts.try_emplace(peer.id, HostEntry{peer.address});
    }
    // An operator who changes the members by hand means their number too. A recovery and a restore begin with one.
    const bool is_adopted = group.state == GroupState::wanted;
    const bool is_by_hand = group.state == GroupState::running && !group.target && report.founder == group.founder &&
                            members.voters != group.members.voters;
    // But a map that was recovered from an older copy cannot tell that from a group which was growing back.
    const std::size_t voters = members.voters.size();
    const bool grows_back = rules_.lets_groups_grow_back() && !group.is_gone() &&
                            voters >= group.members.voters.size() && voters < group.factor;
    if (is_adopted || (is_by_hand && !grows_back)) group.factor = voters;
    map_.has_adopted = map_.has_adopted || is_adopted;
    group.state = GroupState::running;
    group.founder = report.founder;
    group.seen_at = std::max(group.seen_at, report.commit);
    set_members(group, members);
  }
  void operator()(const LeaveGroup& command) {
    GroupEntry* const group = find(command.group);
    if (group != nullptr && group->revision == command.revision) std::erase(group->leavers, command.host);
  }

  void operator()(const BeginRebalance& /*command*/) {
    if (map_.rebalance != LogIndex{}) return;
    map_.rebalance = at_;
    // The obstacle may be gone, so each rebalance tries once more.
    const auto has_useless = [](const GroupEntry& group) { return !group.useless.empty(); };
    edit_each(has_useless,
              [](GroupEntry& group) { std::erase_if(group.useless, [&](NodeId host) { return !group.needs(host); }); });
  }
  void operator()(const EndRebalance& command) {
    if (map_.rebalance == command.begun_at) map_.rebalanced = std::exchange(map_.rebalance, {});
  }

  void operator()(const ReplaceGroup& command) {
    GroupEntry* const group = find(command.group);
    const HostEntry* const host = map_.find(command.host);
    if (group == nullptr || group->state == GroupState::wanted || group->founder != command.replaces) return;
    if (host == nullptr || host->state == HostState::removed) return;
    if (group->state == GroupState::deleted && command.source == 0) return;
    add_ancestor(group->ancestors, std::exchange(group->founder, command.founder));
    group->state = command.source == 0 ? GroupState::recovering : GroupState::restoring;
    if (command.source != 0) group->source = command.source;
    if (command.factor != 0) group->factor = command.factor;
    group->seen_at = {};
    group->branch = {};
    group->useless.clear();
    group->outages_ms.clear();
    set_members(*group, {{command.host}});
  }
  void operator()(const ReportBranch& report) {
    GroupEntry* const group = find(report.group);
    if (group != nullptr && group->founder == report.founder) group->branch = report.branch;
  }
  void operator()(const NoteRecovery& command) {
    Lineage& lineage = map_.lineage;
    if (std::exchange(lineage.founder, command.founder) != command.founder) lineage.is_complete = false;
    if (command.parent != Incarnation{} && !contains(lineage.ancestors, command.parent))
      add_ancestor(lineage.ancestors, command.parent);
    lineage.is_complete = lineage.is_complete || command.is_complete;
  }

  void operator()(const ReportCondition& report) {
    HostEntry* const host = find(report.host);
    if (host == nullptr) return;
    host->condition = report.condition;
    host->condition.has_handed_over = report.condition.has_handed_over && host->is_in_maintenance;
  }
  void operator()(const NoteHealth& note) {
    HostEntry* const host = find(note.host);
    if (host == nullptr) return;
    host->health = note.health;
    if (std::exchange(host->is_dead, note.is_dead) && !note.is_dead) (*this)(BeginRebalance{});
  }
  void operator()(const SetMaintenance& command) {
    HostEntry* const host = find(command.host);
    if (host != nullptr && std::exchange(host->is_in_maintenance, command.is_on) != command.is_on)
      host->condition.has_handed_over = false;
  }
  void operator()(const ReportSize& report) {
    if (GroupEntry* const group = find(report.group)) group->bytes = report.bytes;
  }
  void operator()(const SetFactor& command) {
    GroupEntry* const group = find(command.group);
    if (group == nullptr || group->is_gone() || command.factor == 0) return;
    if (command.factor > group->factor && !has_room_for({0, command.factor - group->factor, command.factor})) return;
    group->factor = command.factor;
    group->is_shrinking = std::max(group->members.voters.size(), group->future().voters.size()) > command.factor;
  }
  /// The user may have moved the group by hand before its new leader could report that. So a group without replicas
  /// does not count as deleted: no host gives data up for that, and such a report brings the group back.
  void operator()(const DeclineGroup& command) {
    GroupEntry* const group = find(command.group);
    if (group == nullptr || group->state != GroupState::running || !group->members.has(command.host)) return;
    std::erase(group->decliners, command.host);
    if (command.is_declined) group->decliners.push_back(command.host);
    const std::vector<NodeId> members = group->members.all();
    if (group->decliners.size() < members.size()) return;
    set_members(*group, {});
    std::erase_if(group->leavers, [&members](NodeId host) { return contains(members, host); });
  }
  void operator()(const HoldLog& command) {
    if (GroupEntry* const group = find(command.group)) group->held_from = command.from;
  }
  void operator()(const ReleaseLeavers& command) {
    GroupEntry* const group = find(command.group);
    if (group != nullptr && group->revision == command.revision) group->released_at = command.revision;
  }
  /// A group may have reached its target unreported. So it goes back only to as many voters, on hosts that are well.
  void operator()(const CancelMoves& command) {
    if (map_.cancelled != command.after) return;
    map_.cancelled = at_;
    map_.rebalance = {};
    for (auto& [id, host] : map_.hosts) {
      if (host.state == HostState::draining) host.state = HostState::active;
    }
    const auto moves = [](const GroupEntry& group) { return group.future() != group.members; };
    edit_each(moves, [this](GroupEntry& group) {
      const auto can_stay = [this, &group](NodeId host) {
        return group.future().has(host) || (map_.is_active(host) && !contains(group.useless, host) &&
                                            map_.find(host)->health == HostEntry::Health::well);
      };
      const std::vector<NodeId>& voters = group.members.voters;
      if (group.future().voters.size() != voters.size()) return;
      if (!group.decliners.empty() || !std::all_of(voters.begin(), voters.end(), can_stay)) return;
      if (!contains(voters, group.leader)) group.leader = voters.front();
      set_target(group, group.members);
    });
  }
  void operator()(const JudgeVoter& verdict) {
    GroupEntry* const group = find(verdict.group);
    if (group == nullptr || group->revision != verdict.revision || !group->needs(verdict.host)) return;
    if (!verdict.is_useless) std::erase(group->useless, verdict.host);
    if (verdict.is_useless && !contains(group->useless, verdict.host)) group->useless.push_back(verdict.host);
  }
  void operator()(const ReportLoading& report) {
    if (HostEntry* const host = find(report.host)) host->is_loading = report.is_loading;
  }
  void operator()(const ForgetGroup& command) {
    const GroupEntry* const group = map_.groups.find(command.group);
    if (group == nullptr || group->state != GroupState::deleted || !group->leavers.empty()) return;
    map_.groups.erase(command.group);
    map_.forgotten.add(command.group);
  }
  void operator()(const NoteOutage& note) {
    if (HostEntry* const host = find(note.host); host != nullptr && note.group == GroupId{})
      host->outage_ms = note.outage_ms;
    GroupEntry* const group = find(note.group);
    if (group == nullptr || !group->needs(note.host)) return;
    group->outages_ms.erase(note.host);
    if (note.outage_ms != 0) group->outages_ms[note.host] = note.outage_ms;
  }

 private:
  [[nodiscard]] HostEntry* find(NodeId id) {
    const auto found = map_.hosts.find(id);
    return found == map_.hosts.end() ? nullptr : &found->second;
  }
  /// Returns a copy of the entry, which takes its place at the end of the command.
  [[nodiscard]] GroupEntry* find(GroupId id) {
    const GroupEntry* const group = map_.find(id);
    return group == nullptr ? nullptr : &edited_.emplace(id, *group).second;
  }
  [[nodiscard]] GroupEntry& find_or_add(GroupId id) {
    GroupEntry* const group = find(id);
    return group != nullptr ? *group : edited_.emplace(id, GroupEntry()).second;
  }
  void store(GroupId id, GroupEntry group) {
    if (map_.find(id) == nullptr || *map_.find(id) != group) map_.groups.put(id, std::move(group));
  }
  /// Takes time for each group, so only rare commands may use it.
  void edit_each(const std::function<bool(const GroupEntry&)>& is_meant, const std::function<void(GroupEntry&)>& edit) {
    const GroupMap before = map_.groups;
    for (const auto& [id, group] : before) {
      if (!is_meant(group)) continue;
      GroupEntry edited = group;
      edit(edited);
      store(id, std::move(edited));
    }
  }

  [[nodiscard]] static bool is_news(const GroupEntry& group, const ReportGroup& report, const ReplicaSet& members) {
    if (group.state == GroupState::deleted) return false;
    if (group.state == GroupState::wanted) return true;
    if (!group.ancestors.empty() && report.founder != group.founder) return false;
    if (group.state == GroupState::restoring) return members == group.members && report.commit != LogIndex{};
    if (group.state != GroupState::running) return report.commit != LogIndex{};
    if (report.founder != group.founder) return announces_recovery(report, group);
    if (group.target) return report.revision == group.revision && members == *group.target;
    return report.commit > group.seen_at;
  }

  /// Two operations may have passed their checks on the same map.
  [[nodiscard]] bool has_room_for(const Demand& more) const {
    return !rules_.checks_room() || !refusal_of_growth(map_, more);
  }

  /// A SetFactor may have overtaken the plan. The group then shrinks as if the two had come in order. This needs no
  /// version, because no other field of the map depends on the flag.
  static void note_excess(GroupEntry& group, std::size_t planned_voters) {
    if (planned_voters > group.factor && planned_voters > group.members.voters.size()) group.is_shrinking = true;
  }

  void set_target(GroupEntry& group, ReplicaSet target) {
    const std::vector<NodeId> before = group.future().all();
    group.target = std::move(target);
    group.revision = at_;
    dismiss(group, before);
  }

  void set_members(GroupEntry& group, ReplicaSet members) {
    std::vector<NodeId> before = group.members.all();
    std::erase_if(group.useless, [&](NodeId host) { return group.members.has(host) != members.has(host); });
    for (const NodeId host : group.future().all()) before.push_back(host);
    group.members = std::move(members);
    group.target.reset();
    group.revision = at_;
    if (!contains(group.members.voters, group.leader)) group.leader = {};
    group.is_shrinking = group.is_shrinking && group.members.voters.size() > group.factor;
    std::erase_if(group.decliners, [&group](NodeId host) { return !group.members.has(host); });
    dismiss(group, before);
  }

  /// Makes leavers of those of `hosts` that the group no longer needs.
  void dismiss(GroupEntry& group, const std::vector<NodeId>& hosts) const {
    for (const NodeId host : hosts) {
      const bool is_known = map_.find(host) != nullptr && map_.find(host)->state != HostState::removed;
      if (is_known && !contains(group.leavers, host)) group.leavers.push_back(host);
    }
    std::erase_if(group.leavers, [&group](NodeId host) { return group.needs(host); });
    std::erase_if(group.outages_ms, [&group](const auto& each) { return !group.needs(each.first); });
  }

  ClusterMap& map_;
  const LogIndex at_;
  const ReplayRules rules_;
  std::optional<std::pair<GroupId, GroupEntry>> edited_;  // by the present command
};

}  // namespace

void ClusterMap::apply(std::span<const Command> commands, LogIndex at, std::uint32_t version) {
  Change change(*this, at, {version});
  for (const Command& command : commands) change.apply(command);
}

const HostEntry* ClusterMap::find(NodeId host) const {
  const auto found = hosts.find(host);
  return found == hosts.end() ? nullptr : &found->second;
}

const GroupEntry* ClusterMap::find(GroupId group) const {
  static const GroupEntry kForgotten{.state = GroupState::deleted};
  const GroupEntry* const found = groups.find(group);
  return found == nullptr && forgotten.contains(group) ? &kForgotten : found;
}

bool ClusterMap::is_active(NodeId host) const {
  return find(host) != nullptr && find(host)->state == HostState::active;
}

}  // namespace libraft::placement
