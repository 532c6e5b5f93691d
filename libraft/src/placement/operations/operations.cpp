#include "placement/operations/operations.hpp"

#include "base/peer_address.hpp"
#include "base/printable.hpp"
#include "base/to_size.hpp"
#include "core/members.hpp"
#include "placement/group_list.hpp"
#include "placement/map/room.hpp"
#include "placement/operations/obstacles.hpp"
#include "placement/operations/outlook.hpp"
#include "placement/planner/planner.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

namespace libraft::placement {
namespace {

using State = GroupEntry::State;

constexpr std::size_t kListedMovesMax = 8;

template <class... Args>
Progress refuse(fmt::format_string<Args...> text, Args&&... args) {
  return {.failure = Failure{errc::invalid_argument, fmt::format(text, std::forward<Args>(args)...)}};
}

std::string groups_text(std::size_t count) {
  return base::counted(count, "group");
}

Progress cancelled(std::string reason) {
  return {.failure = Failure{errc::cancelled, std::move(reason)}};
}

Progress unknown(GroupId group) {
  return {.failure = Failure{errc::unknown_group, fmt::format("there is no group {}", group.value)}};
}

class Advance {
 public:
  Advance(const ClusterMap& map, const std::set<NodeId>& unreachable) : map_(map), unreachable_(unreachable) {
    for (const auto& [id, host] : map.hosts) {
      if (!map.is_active(id)) continue;
      ++active_;
      if (!host.has_joined) silent_ = id;
    }
  }

  Progress operator()(const Create& create) const {
    const std::size_t factor = factor_of(create.replicas);
    Progress progress;
    std::vector<GroupId> waiting;
    bool has_unplaced = false;
    for (const GroupId id : create.groups) {
      const GroupEntry* const group = map_.find(id);
      if (group == nullptr) progress.commands.emplace_back(WantGroup{id, factor});
      if (group != nullptr && group->is_gone()) return refuse_deleted(id);
      if (group != nullptr && create.replicas != 0 && group->factor != create.replicas) {
        return refuse("group {} exists with {}. To change that number, use `set_replicas` or `raftctl set-replicas`",
                      id.value, base::counted(group->factor, "replica"));
      }
      // Old entries may have recorded both a removal and this group; see ReplayRules::checks_room().
      if (group != nullptr && group->state == State::wanted && group->factor > active_)
        return check_room(1, group->factor);
      if (group == nullptr || group->state != State::running) waiting.push_back(id);
      has_unplaced = has_unplaced || (group != nullptr && group->state == State::wanted);
    }
    if (Progress lack = check_room(progress.commands.size(), factor); lack.failure || !lack.waits_for.empty())
      return lack;
    if (waiting.empty()) return progress;
    progress.waits_for = fmt::format("waiting for a first leader of {}", groups_text(waiting.size()));
    if (silent_ != NodeId{}) progress.waits_for += ", and " + for_silent().waits_for;
    progress.waits_for += obstacles_.of_groups(waiting);
    if (const auto lack = lack_of_room(map_, map_.groups.demand()); has_unplaced && lack)
      progress.waits_for += ", but " + lack->reason;
    return progress;
  }

  Progress operator()(const Delete& deletion) const {
    Progress progress;
    for (const GroupId id : deletion.groups) {
      const GroupEntry* const group = map_.find(id);
      if (group == nullptr && silent_ != NodeId{}) progress.waits_for = for_silent().waits_for;
      if (group != nullptr && group->state != State::deleted) progress.commands.emplace_back(DeleteGroup{id});
    }
    if (!progress.commands.empty()) progress.waits_for = "deleting " + groups_text(progress.commands.size());
    return progress;
  }

  Progress operator()(Move& move) const {
    const GroupEntry* const group = map_.find(move.group);
    if (group == nullptr && silent_ != NodeId{}) return for_silent();
    if (group == nullptr || group->is_gone()) return unknown(move.group);
    if (map_.find(move.from) == nullptr) return refuse("there is no host {}", move.from.value);
    if (move.from == move.to) return refuse("the replica would move from host {} to the same one", move.to.value);
    if (group->state != State::running || group->seen_at == LogIndex{}) {
      return {fmt::format("waiting for a leader of group {}{}", move.group.value, obstacles_.of_groups({move.group}))};
    }
    const bool is_planned = group->future().has(move.to) && !group->future().has(move.from);
    if (is_planned && !group->target) return {};
    const std::string moving = fmt::format("moving group {} to host {}", move.group.value, move.to.value);
    if (is_planned) {
      move.has_begun = true;
      return {moving + obstacles_.of_groups({move.group})};
    }
    if (move.has_begun) {
      return cancelled(
          fmt::format("the move was cancelled or redirected, or the cluster has given it up because host {} "
                      "is down, full, being removed, or cannot start the replica",
                      move.to.value));
    }
    // A former target deletes its replica only after the move. So that goes back first, unless its source is gone.
    const bool is_former_target = group->target && contains(group->leavers, move.to);
    if (is_former_target && redirects(move, *group) && map_.is_active(move.from) && !obstacles_.is_missing(move.from)) {
      const NodeId leader =
          contains(group->members.voters, group->leader) ? group->leader : group->members.voters.front();
      return {moving, {MoveGroup{move.group, group->revision, group->members, leader}}};
    }
    if (is_former_target || (group->target && !redirects(move, *group)))
      return {fmt::format("waiting for an earlier move of group {}{}", move.group.value,
                          obstacles_.of_groups({move.group}))};
    if (contains(group->leavers, move.to)) {
      const std::string kept = obstacles_.of_leaver(move.to);
      return {fmt::format("waiting for host {} to delete its old replica{}", move.to.value,
                          kept.empty() ? obstacles_.of_hosts(move.to) : kept)};
    }
    return begin(move, *group, moving);
  }

  Progress operator()(const Add& add) const {
    const auto& [id, address, disk] = add.host;
    const HostEntry* const host = map_.find(id);
    if (host != nullptr && host->state == HostEntry::State::removed) {
      return refuse("host {} was removed, and an id is never used again. Give the host a new id and an empty folder",
                    id.value);
    }
    const std::size_t voters = std::min(active_ + 1, kPlacementVotersMax);
    // One host early, because the next call could go to a host that does not know the setup of the first ones.
    if (host == nullptr && core::outgrows(voters + 1, add.first_hosts)) {
      return refuse(
          "with host {}, the first hosts could bootstrap a second cluster if they lost their disks. Restart each of "
          "them with `cluster_exists` first",
          id.value);
    }
    // If the new id answers there, the old host has left its address.
    const bool owns_address = add.has_answered || (host != nullptr && host->address == address);
    for (const auto& [other, entry] : map_.hosts) {
      if (owns_address || other == id || entry.state == HostEntry::State::removed ||
          !base::is_same_place(entry.address, address))
        continue;
      return refuse(
          "host {} has the address {} already. Start host {} there first, or use another address. A host that has "
          "only lost its disk can start with its old id and `cluster_exists`",
          other.value, address, id.value);
    }
    const std::string waiting = fmt::format("waiting for host {} to answer at {}", id.value, address);
    if (!map_.is_active(id) || host->address != address) return {waiting, {AddHost{id, address}}};
    return {host->has_joined && !host->is_moving ? "" : waiting};
  }

  Progress operator()(Remove& removal) const {
    const NodeId id = removal.host;
    const HostEntry* const host = map_.find(id);
    if (host == nullptr) return refuse("there is no host {}", id.value);
    if (host->state == HostEntry::State::removed || removal.only_checks) return {};
    std::vector<GroupId> left;
    for (const auto& [group, entry] : map_.groups) {
      if (entry.needs(id)) left.push_back(group);
    }
    Progress progress{
        fmt::format("host {} still has {}{}", id.value, groups_text(left.size()), obstacles_.of_groups(left))};
    if (left.empty()) {
      const std::string kept = obstacles_.of_leaver(id);
      progress.waits_for =
          fmt::format("waiting for host {} to leave{}", id.value, kept.empty() ? obstacles_.of_hosts(id) : kept);
    }
    if (host->state == HostEntry::State::draining) {
      removal.has_begun = true;
      // It may lead a group, which then does not move, because the host cannot read the map (decision 70).
      if (!base::has_place(host->address) && !left.empty())
        progress.waits_for += ". It has no address. If it runs, add it with its address, and then remove it again";
      // A host may have lowered its budget since.
      if (const auto lack = lack_of_room(map_, map_.groups.demand(), id); lack && !left.empty())
        progress.waits_for += fmt::format(". Without it, {}. To end the removal, add it again", lack->reason);
      return progress;
    }
    if (removal.has_begun) return cancelled(fmt::format("the removal of host {} was cancelled", id.value));
    progress.failure = refusal_of_drain(map_, id);
    if (!progress.failure) progress.failure = lack_of_space(left);
    progress.commands.emplace_back(DrainHost{id});
    return progress;
  }

  Progress operator()(Rebalance& rebalance) const {
    if (!rebalance.after) rebalance.after = map_.rebalanced;
    if (map_.rebalanced != *rebalance.after) return {};
    if (map_.rebalance == LogIndex{} && rebalance.has_begun)
      return map_.cancelled > map_.rebalanced ? cancelled("the rebalance was cancelled") : Progress{};
    rebalance.has_begun = map_.rebalance != LogIndex{};
    std::vector<GroupId> moving;
    std::vector<GroupId> unsettled;
    for (const GroupId id : map_.groups.unsettled()) {
      const GroupEntry& group = *map_.find(id);
      if (group.target) moving.push_back(id);
      if (group.state == State::founding || !group.leavers.empty()) unsettled.push_back(id);
    }
    // The number stays the same while the moves follow each other, so only their groups show the progress.
    std::vector<GroupId> named = moving;
    named.resize(std::min(named.size(), kListedMovesMax));
    const std::uint64_t later = later_moves(map_);
    Progress progress{fmt::format(
        "moving {}: {}{}{}{}", groups_text(moving.size()), group_list_text(named), named == moving ? "" : " and others",
        later == 0 ? "" : fmt::format(", and then about {} more", later), obstacles_.of_groups(moving))};
    if (moving.empty()) progress.waits_for = "planning the next moves" + obstacles_.of_rebalance(unsettled);
    if (!rebalance.has_begun) progress.commands.emplace_back(BeginRebalance{});
    return progress;
  }

  Progress operator()(Resize& resize) const {
    const std::uint64_t factor = resize.replicas;
    if (factor == 0) return refuse("a group needs at least one replica");
    Progress progress;
    Demand more{0, 0, factor};
    std::vector<GroupId> growing;
    std::vector<GroupId> waiting;
    for (const GroupId id : resize.groups) {
      const GroupEntry* const group = map_.find(id);
      if (group == nullptr && silent_ != NodeId{}) return for_silent();
      if (group == nullptr || group->is_gone()) return unknown(id);
      if (group->factor != factor && resize.has_begun)
        return cancelled(
            fmt::format("group {} was given {} meanwhile", id.value, base::counted(group->factor, "replica")));
      const std::size_t voters = group->members.voters.size();
      const bool is_recorded =
          group->factor == factor && (voters <= factor || (group->is_shrinking && resize.has_asked));
      if (!is_recorded) progress.commands.emplace_back(SetFactor{id, factor});
      if (!is_recorded || voters != factor || group->future().voters.size() != factor) waiting.push_back(id);
      if (group->factor >= factor) continue;
      more.replicas += factor - group->factor;
      growing.push_back(id);
    }
    resize.has_asked = true;
    resize.has_begun = progress.commands.empty();
    if (!growing.empty()) progress.failure = refusal_of_growth(map_, more);
    if (!progress.failure) progress.failure = lack_of_space(growing);
    if (!waiting.empty())
      progress.waits_for =
          fmt::format("changing the voters of {}{}", groups_text(waiting.size()), obstacles_.of_groups(waiting));
    return progress;
  }

  Progress operator()(const SetMaintenance& change) const {
    const HostEntry* const host = map_.find(change.host);
    if (host == nullptr || host->state == HostEntry::State::removed)
      return refuse("there is no host {}", change.host.value);
    if (host->is_in_maintenance != change.is_on) return {"recording the maintenance", {change}};
    if (!change.is_on || host->condition.has_handed_over || host->health == HostEntry::Health::silent) return {};
    return {fmt::format("waiting for host {} to hand its groups over{}", change.host.value,
                        obstacles_.of_hosts(change.host))};
  }

  Progress operator()(Cancel& cancel) const {
    if (!cancel.after) cancel.after = map_.cancelled;
    if (map_.cancelled != *cancel.after) return {};
    return {"cancelling the moves", {CancelMoves{map_.cancelled}}};
  }

  Progress operator()(const Reserve& reserve) const {
    if (map_.find(reserve.host) == nullptr || !map_.is_active(reserve.host)) {
      return refuse("host {} is not an active host of the cluster", reserve.host.value);
    }
    const auto is_new = [this](const auto& each) { return map_.find(each.first) == nullptr; };
    if (silent_ != NodeId{} && std::any_of(reserve.sources.begin(), reserve.sources.end(), is_new)) return for_silent();
    Progress progress;
    const std::size_t factor = factor_of(reserve.replicas);
    for (const auto& [id, source] : reserve.sources) {
      const GroupEntry* const group = map_.find(id);
      if (group != nullptr && group->state == State::deleted) return refuse_deleted(id);
      if (group != nullptr && group->source != source) {
        return refuse(
            "the cluster has a group {} already. Restore into a new cluster, or name the groups that are lost",
            id.value);
      }
      if (group != nullptr && (group->state == State::running || group->members.has(reserve.host))) continue;
      if (group != nullptr && map_.is_active(group->members.voters.front())) {
        return refuse("host {} has begun to restore group {}. Repeat the call there, or remove that host",
                      group->members.voters.front().value, id.value);
      }
      progress.commands.emplace_back(RestoreGroup{id, factor, reserve.host, source});
      progress.waits_for = "reserving the groups";
    }
    const Progress lack = check_room(progress.commands.size(), factor);
    return lack.failure || !lack.waits_for.empty() ? lack : progress;
  }

  Progress operator()(const AwaitVoters& await) const {
    const auto counts = [&](const auto& each) {
      const auto& [id, host] = each;
      const bool is_well = host.has_joined && host.health == HostEntry::Health::well && host.condition.problem.empty();
      return map_.is_active(id) && (is_well || !await.had_quorum);
    };
    const auto hosts = static_cast<std::uint64_t>(std::ranges::count_if(map_.hosts, counts));
    std::vector<GroupId> waiting;
    std::copy_if(await.groups.begin(), await.groups.end(), std::back_inserter(waiting), [&](GroupId id) {
      const GroupEntry* const group = map_.find(id);
      if (group == nullptr || group->is_gone()) return false;
      // Hosts are down after a disaster, so a group that was restored in place may get its voters much later.
      if (group->state == State::running && !group->ancestors.empty() && !await.had_quorum) return false;
      return group->state != State::running || group->target ||
             group->members.voters.size() < std::min(group->factor, hosts);
    });
    return {waiting.empty() ? "" : "replicating " + groups_text(waiting.size()) + obstacles_.of_groups(waiting)};
  }

  Progress operator()(const Refresh& /*refresh*/) const { return {}; }

  Progress operator()(const Replace& replace) const {
    Progress progress;
    for (ReplaceGroup command : replace.groups) {
      const GroupEntry* const group = map_.find(command.group);
      // The map may have forgotten the history of a deleted group since the plan.
      if (group != nullptr && group->state == State::deleted && group->founder == Incarnation{}) command.replaces = {};
      const bool is_restore = command.source != 0;
      if (group == nullptr || (group->state == State::deleted && !is_restore)) continue;
      if (group->founder != command.replaces) {
        if (group->state != State::recovering) continue;
        progress.waits_for = fmt::format("waiting for host {} to recover group {}", group->members.voters.front().value,
                                         command.group.value);
        continue;
      }
      const HostEntry* const host = map_.find(command.host);
      if (host == nullptr || host->state == HostEntry::State::removed)
        return refuse("host {} is not in the placement. Add it first", command.host.value);
      // The map forgets the number of a deleted group sooner or later.
      if (group->state == State::deleted) command.factor = factor_of(base::to_size(command.factor));
      if (is_restore && command.factor > active_) return check_room(1, command.factor);
      progress.waits_for = fmt::format("replacing group {}", command.group.value);
      // The host deletes its replica of a deleted group first, so that its durable state is not in the way.
      if (group->state != State::deleted || !contains(group->leavers, command.host))
        progress.commands.emplace_back(command);
    }
    return progress;
  }

  Progress operator()(const NoteRecovery& note) const {
    if (map_.lineage.founder == note.founder && (map_.lineage.is_complete || !note.is_complete)) return {};
    return {"recording the recovery of the placement", {note}};
  }

 private:
  [[nodiscard]] std::size_t factor_of(std::size_t wanted) const {
    return wanted != 0 ? wanted : std::min(kDefaultReplicas, active_);
  }
  [[nodiscard]] static Progress refuse_deleted(GroupId group) {
    return refuse("group {} was deleted, and an id is never used again", group.value);
  }
  /// That host may have groups that the map lacks.
  [[nodiscard]] Progress for_silent() const {
    return {fmt::format("waiting for host {}, which is down, too old, or of another cluster", silent_.value)};
  }

  /// The map takes the groups one by one, so the first one must fit too.
  [[nodiscard]] Progress check_room(std::uint64_t groups, std::uint64_t factor) const {
    if (groups == 0) return {};
    Demand demand = map_.groups.demand();
    for (const std::uint64_t count : {groups, std::uint64_t{1}}) {
      if (auto refusal = refusal_of_growth(map_, {count, count * factor, factor}))
        return {.failure = std::move(refusal)};
    }
    demand += {groups, groups * factor, factor};
    return {may_lack_room(demand) ? "waiting for all hosts to tell how many groups they can take" : ""};
  }

  /// Assumes that the hosts that are about to join have the smallest budget of the others.
  [[nodiscard]] bool may_lack_room(const Demand& demand) const {
    std::optional<std::uint64_t> smallest;
    std::uint64_t joining = 0;
    std::uint64_t room = 0;
    for (const auto& [id, host] : map_.hosts) {
      if (!map_.is_active(id)) continue;
      const std::uint64_t takes = host.has_joined ? std::min(host.groups_max, demand.groups) : demand.groups;
      if (host.has_joined) smallest = std::min(takes, smallest.value_or(takes));
      host.has_joined || unreachable_.contains(id) ? room += takes : ++joining;
    }
    return smallest.value_or(0) < demand.groups && room + joining * smallest.value_or(0) < demand.replicas;
  }

  /// Refuses if the hosts certainly have no space for another replica of each of these groups.
  [[nodiscard]] std::optional<Failure> lack_of_space(const std::vector<GroupId>& groups) const {
    std::uint64_t needed = 0;
    std::map<NodeId, std::uint64_t> offered;
    for (const GroupId id : groups) {
      const GroupEntry& group = *map_.find(id);
      if (group.target || !group.members.learners.empty() || group.members.voters.size() >= active_) continue;
      needed += group.bytes;
      for (const auto& [host, entry] : map_.hosts) {
        if (map_.is_active(host) && !group.needs(host)) offered[host] += group.bytes;
      }
    }
    std::uint64_t spare = 0;
    for (const auto& [host, bytes] : offered)
      spare += std::min(bytes, spare_bytes(*map_.find(host), map_.groups.use_of(host)));
    if (spare >= needed) return std::nullopt;
    return Failure{errc::overloaded,
                   fmt::format("the new replicas need {} bytes, and the hosts that could take them can "
                               "spare {}. Add hosts or space",
                               needed, spare)};
  }

  /// Returns true if the move under way takes only that replica elsewhere, so that this one can replace it.
  [[nodiscard]] static bool redirects(const Move& move, const GroupEntry& group) {
    const std::vector<NodeId> members = group.members.all();
    const auto is_as_asked = [&](NodeId host) { return group.future().has(host) == (host != move.from); };
    return group.members.has(move.from) && group.future().all().size() == members.size() &&
           std::all_of(members.begin(), members.end(), is_as_asked);
  }

  [[nodiscard]] Progress begin(const Move& move, const GroupEntry& group, const std::string& moving) const {
    if (!group.members.has(move.from))
      return refuse("host {} has no replica of group {}", move.from.value, move.group.value);
    if (group.members.has(move.to))
      return refuse("host {} has a replica of group {} already", move.to.value, move.group.value);
    if (!map_.is_active(move.to)) return refuse("host {} is not an active host of the cluster", move.to.value);
    if (const Lack lack = lack_for(map_, move.to, group); lack != Lack::none) {
      const char* const what = lack == Lack::space ? "too little space for this group" : "no room for another group";
      return {.failure = Failure{errc::overloaded, fmt::format("host {} has {}", move.to.value, what)}};
    }
    ReplicaSet target = group.members;
    target.replace(move.from, move.to);
    const bool keeps_leader = group.leader == NodeId{} || contains(target.voters, group.leader);
    return {moving, {MoveGroup{move.group, group.revision, target, keeps_leader ? group.leader : move.to}}};
  }

  const ClusterMap& map_;
  const std::set<NodeId>& unreachable_;
  const Obstacles obstacles_{map_, unreachable_};
  std::size_t active_ = 0;
  NodeId silent_;  // an active host that has not joined
};

}  // namespace

Progress advance(Operation& operation, const ClusterMap& map, const std::set<NodeId>& unreachable) {
  if (map.hosts.empty()) return {"bootstrapping the placement group"};
  return std::visit(Advance(map, unreachable), operation);
}

}  // namespace libraft::placement
