#include "placement/operations/operations.hpp"

#include "base/peer_address.hpp"
#include "base/printable.hpp"
#include "base/to_size.hpp"
#include "placement/group_list.hpp"

#include <libraft/error.hpp>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

namespace libraft::placement {
namespace {

using State = GroupEntry::State;

constexpr std::size_t kDefaultReplicas = 3;
constexpr std::size_t kListedMovesMax = 8;

template <class... Args>
Progress refuse(fmt::format_string<Args...> text, Args&&... args) {
  return {.failure = Failure{errc::invalid_argument, fmt::format(text, std::forward<Args>(args)...)}};
}

std::string groups_text(std::size_t count) {
  return base::counted(count, "group");
}

/// Counts replicas.
struct Room {
  std::uint64_t needed = 0;
  std::uint64_t at_most = 0;   ///< if the hosts that have not joined have no limit
  std::uint64_t expected = 0;  ///< if those of them that run have the smallest limit of the others
  bool is_by_budget = false;   ///< some host could take more if its limit were higher

  [[nodiscard]] bool is_short() const { return at_most < needed; }
  [[nodiscard]] std::string text() const {
    return fmt::format("the hosts have room for {}, and the groups need {}. {}", base::counted(at_most, "replica"),
                       needed, is_by_budget ? "Raise `groups_max` of their budgets, or add hosts" : "Add hosts");
  }
};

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
      if (group != nullptr && group->state == State::deleted) return refuse_deleted(id);
      // The removal of a host and this operation may have passed their checks at the same time.
      if (group != nullptr && group->state == State::wanted && group->factor > active_)
        return check_room(1, base::to_size(group->factor));
      if (group == nullptr || group->state != State::running) waiting.push_back(id);
      has_unplaced = has_unplaced || (group != nullptr && group->state == State::wanted);
    }
    if (Progress lack = check_room(progress.commands.size(), factor); lack.failure || !lack.waits_for.empty())
      return lack;
    if (waiting.empty()) return progress;
    progress.waits_for = fmt::format("waiting for a first leader of {}", groups_text(waiting.size()));
    if (silent_ != NodeId{}) progress.waits_for += ", and " + for_silent().waits_for;
    progress.waits_for += obstacle_of(waiting);
    if (const Room room = room_for(0, 0); has_unplaced && room.is_short()) progress.waits_for += ", but " + room.text();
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
    if (group == nullptr || group->state == State::deleted)
      return {.failure = Failure{errc::unknown_group, fmt::format("there is no group {}", move.group.value)}};
    if (map_.find(move.from) == nullptr) return refuse("there is no host {}", move.from.value);
    if (move.from == move.to) return refuse("the replica would move from host {} to the same one", move.to.value);
    if (group->state != State::running || group->seen_at == LogIndex{}) {
      return {fmt::format("waiting for a leader of group {}{}", move.group.value, obstacle_of({move.group}))};
    }
    const bool is_planned = group->future().has(move.to) && !group->future().has(move.from);
    if (is_planned && !group->target) return {};
    const std::string moving = fmt::format("moving group {} to host {}", move.group.value, move.to.value);
    if (is_planned) {
      move.has_begun = true;
      return {moving + obstacle_of({move.group})};
    }
    if (move.has_begun) {
      return {.failure = Failure{errc::cancelled, fmt::format("the cluster has given the move up, because host {} is "
                                                              "down or is being removed",
                                                              move.to.value)}};
    }
    if (group->target || contains(group->leavers, move.to)) {
      return {fmt::format("waiting for an earlier move of group {}{}", move.group.value, obstacle_of({move.group}))};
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
    for (const auto& [other, entry] : map_.hosts) {
      if (other == id || entry.state == HostEntry::State::removed || !base::is_same_place(entry.address, address))
        continue;
      return refuse(
          "host {} has the address {} already. Remove that host first, or use another address. If it has lost its "
          "disk, start it with its old id and `cluster_exists`",
          other.value, address);
    }
    const std::string waiting = fmt::format("waiting for host {} to answer at {}", id.value, address);
    if (!map_.is_active(id) || host->address != address) return {waiting, {AddHost{id, address}}};
    return {host->has_joined && !host->is_moving ? "" : waiting};
  }

  Progress operator()(const Remove& removal) const {
    const HostEntry* const host = map_.find(removal.host);
    if (host == nullptr) return refuse("there is no host {}", removal.host.value);
    if (host->state == HostEntry::State::removed) return {};
    std::vector<GroupId> left;
    std::uint64_t needed = 1;
    for (const auto& [id, group] : map_.groups) {
      if (group.needs(removal.host)) left.push_back(id);
      if (group.state != State::deleted) needed = std::max(needed, group.factor);
    }
    Progress progress{
        fmt::format("host {} still has {}{}", removal.host.value, groups_text(left.size()), obstacle_of(left))};
    if (left.empty()) progress.waits_for = fmt::format("waiting for host {} to leave", removal.host.value);
    const Room room = room_for(0, 0, removal.host);
    if (host->state == HostEntry::State::draining) {
      // Another removal or a creation may have passed its checks at the same time.
      if (!left.empty() && room.is_short())
        progress.waits_for += fmt::format(". Without it, {}. To end the removal, add it again", room.text());
      return progress;
    }
    if (active_ <= needed) {
      return refuse("without host {}, too few would be left: the groups need {}. Add a host first", removal.host.value,
                    needed);
    }
    if (!left.empty() && room.is_short())
      return {.failure =
                  Failure{errc::overloaded, fmt::format("without host {}, {}", removal.host.value, room.text())}};
    progress.commands.emplace_back(DrainHost{removal.host});
    return progress;
  }

  Progress operator()(Rebalance& rebalance) const {
    if (!rebalance.after) rebalance.after = map_.rebalanced;
    if (map_.rebalanced != *rebalance.after) return {};
    std::vector<GroupId> moving;
    for (const auto& [id, group] : map_.groups) {
      if (group.target) moving.push_back(id);
    }
    // The number stays the same while the moves follow each other, so only their groups show the progress.
    std::vector<GroupId> named = moving;
    named.resize(std::min(named.size(), kListedMovesMax));
    Progress progress{moving.empty()
                          ? "planning the next moves"
                          : fmt::format("moving {}: {}{}{}", groups_text(moving.size()), group_list_text(named),
                                        named == moving ? "" : " and others", obstacle_of(moving))};
    if (map_.rebalance == LogIndex{}) progress.commands.emplace_back(BeginRebalance{});
    return progress;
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
    const auto waiting = std::count_if(await.groups.begin(), await.groups.end(), [this](GroupId id) {
      const GroupEntry* const group = map_.find(id);
      if (group == nullptr || group->state == State::deleted) return false;
      // Hosts are down after a disaster, so a group that was restored in place may get its voters much later.
      if (group->state == State::running && !group->ancestors.empty()) return false;
      return group->state != State::running || group->target ||
             group->members.voters.size() < std::min<std::uint64_t>(group->factor, active_);
    });
    return {waiting == 0 ? "" : "replicating " + groups_text(static_cast<std::size_t>(waiting))};
  }

  Progress operator()(const Refresh& /*refresh*/) const { return {}; }

  Progress operator()(const Replace& replace) const {
    Progress progress;
    for (const ReplaceGroup& command : replace.groups) {
      const GroupEntry* const group = map_.find(command.group);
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
      if (is_restore && command.factor > active_) return check_room(1, base::to_size(command.factor));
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
    return {fmt::format("waiting for host {}, which is down or has an older release", silent_.value)};
  }

  [[nodiscard]] Progress check_room(std::size_t groups, std::size_t factor) const {
    if (groups == 0) return {};
    if (factor > active_)
      return refuse("the groups need {}, and the cluster has {}", base::counted(factor, "host"), active_);
    const Room room = room_for(groups, factor);
    if (!room.is_by_budget) return {};
    if (room.is_short()) return {.failure = Failure{errc::overloaded, room.text()}};
    return {room.expected < room.needed ? "waiting for all hosts to tell how many groups they can take" : ""};
  }

  /// Counts the present groups and the new ones. A host takes at most one replica of each.
  [[nodiscard]] Room room_for(std::uint64_t groups, std::uint64_t factor, NodeId without = {}) const {
    Room room{groups * factor};
    for (const auto& [id, group] : map_.groups) {
      if (group.state == State::deleted) continue;
      ++groups;
      room.needed += group.factor;
    }
    std::optional<std::uint64_t> smallest;
    std::uint64_t joining = 0;
    for (const auto& [id, host] : map_.hosts) {
      if (!map_.is_active(id) || id == without) continue;
      const std::uint64_t takes = host.has_joined ? std::min(host.groups_max, groups) : groups;
      room.at_most += takes;
      if (host.has_joined) smallest = std::min(takes, smallest.value_or(takes));
      if (!host.has_joined && !unreachable_.contains(id)) ++joining;
    }
    room.expected = room.at_most - joining * (groups - smallest.value_or(0));
    room.is_by_budget = smallest.value_or(0) < groups;
    return room;
  }

  /// Returns a further sentence about the first group that waits for an unreachable host, or nothing.
  [[nodiscard]] std::string obstacle_of(const std::vector<GroupId>& groups) const {
    for (const GroupId id : groups) {
      const GroupEntry* const group = map_.find(id);
      if (group == nullptr) continue;
      std::vector<std::uint64_t> missed;
      for (const NodeId host : group->members.voters) {
        if (unreachable_.contains(host)) missed.push_back(host.value);
      }
      if (!missed.empty() && 2 * missed.size() >= group->members.voters.size()) {
        return fmt::format(". Group {} has no quorum without {} {}, which cannot be reached", id.value,
                           missed.size() == 1 ? "host" : "the hosts", fmt::join(missed, ", "));
      }
      for (const NodeId host : group->future().all()) {
        if (!group->members.has(host) && unreachable_.contains(host))
          return fmt::format(". Group {} moves to host {}, which cannot be reached", id.value, host.value);
      }
    }
    return {};
  }

  [[nodiscard]] Progress begin(const Move& move, const GroupEntry& group, const std::string& moving) const {
    if (!group.members.has(move.from))
      return refuse("host {} has no replica of group {}", move.from.value, move.group.value);
    if (group.members.has(move.to))
      return refuse("host {} has a replica of group {} already", move.to.value, move.group.value);
    if (!map_.is_active(move.to)) return refuse("host {} is not an active host of the cluster", move.to.value);
    const auto held = std::count_if(map_.groups.begin(), map_.groups.end(),
                                    [&](const auto& each) { return each.second.needs(move.to); });
    if (const HostEntry& host = *map_.find(move.to);
        host.has_joined && static_cast<std::uint64_t>(held) >= host.groups_max) {
      return {.failure =
                  Failure{errc::overloaded, fmt::format("host {} has no room for another group", move.to.value)}};
    }
    ReplicaSet target = group.members;
    target.replace(move.from, move.to);
    return {moving,
            {MoveGroup{move.group, group.revision, target, group.leader == move.from ? move.to : group.leader}}};
  }

  const ClusterMap& map_;
  const std::set<NodeId>& unreachable_;
  std::size_t active_ = 0;
  NodeId silent_;  // an active host that has not joined
};

}  // namespace

Progress advance(Operation& operation, const ClusterMap& map, const std::set<NodeId>& unreachable) {
  if (map.hosts.empty()) return {"bootstrapping the placement group"};
  return std::visit(Advance(map, unreachable), operation);
}

}  // namespace libraft::placement
