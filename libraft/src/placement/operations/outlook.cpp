#include "placement/operations/outlook.hpp"

#include "placement/map/room.hpp"
#include "placement/planner/planner.hpp"

#include <algorithm>
#include <utility>

namespace libraft::placement {
namespace {

/// A round of a dry run begins all moves that it finds, so a few are enough.
constexpr int kDryRoundsMax = 32;

std::vector<NodeId> hosts_only_in(const ReplicaSet& set, const ReplicaSet& other) {
  std::vector<NodeId> hosts = set.all();
  std::erase_if(hosts, [&other](NodeId host) { return other.has(host); });
  return hosts;
}

}  // namespace

Expected<std::vector<ReplicaMove>> dry_run(Operation operation, const ClusterMap& map) {
  const Progress first = advance(operation, map);
  if (first.failure) return std::unexpected(*first.failure);
  ClusterMap after = map;
  Liveness hosts{.up = {}, .down = {}, .is_dry_run = true};
  for (auto& [id, host] : after.hosts) {
    (host.health == HostEntry::Health::silent ? hosts.down : hosts.up).insert(id);
    if (host.health == HostEntry::Health::impaired) hosts.impaired.insert(id);
    host.is_loading = false;
  }
  std::vector<Command> commands = first.commands;
  for (int round = 0; round < kDryRoundsMax && (round == 0 || !commands.empty()); ++round) {
    after.apply(commands, {~std::uint64_t{0}}, kPlacementVersion);
    for (const GroupId id : after.groups.unsettled()) {
      GroupEntry group = *after.find(id);
      if (group.target) group.members = *std::exchange(group.target, std::nullopt);
      group.leavers.clear();
      after.groups.put(id, std::move(group));
    }
    commands = plan(after, hosts, {});
  }
  std::vector<ReplicaMove> moves;
  for (const GroupId id : after.groups.changes_since(map.groups)) {
    if (map.find(id)->state != GroupEntry::State::running) continue;
    std::vector<NodeId> from = hosts_only_in(map.find(id)->members, after.find(id)->members);
    std::vector<NodeId> to = hosts_only_in(after.find(id)->members, map.find(id)->members);
    from.resize(std::max(from.size(), to.size()));
    to.resize(from.size());
    for (std::size_t i = 0; i < from.size(); ++i) moves.push_back({id, from[i], to[i]});
  }
  return moves;
}

std::uint64_t later_moves(const ClusterMap& map) {
  std::uint64_t all = 0;
  for (const auto& [host, use] : map.groups.uses()) all += use.planned;
  const std::uint64_t hosts = std::max<std::uint64_t>(active_hosts_of(map), 1);
  const std::uint64_t share = (all + hosts - 1) / hosts;
  std::uint64_t surplus = 0;
  for (const auto& [host, use] : map.groups.uses()) surplus += use.planned - std::min(use.planned, share);
  return surplus;
}

std::vector<PlacementWork> work_of(const ClusterMap& map, const std::vector<PlacementWork>& before) {
  using Kind = PlacementWork::Kind;
  std::vector<PlacementWork> work;
  const auto add = [&](Kind kind, NodeId host, std::uint64_t left) {
    const auto last =
        std::ranges::find_if(before, [&](const PlacementWork& each) { return each.kind == kind && each.host == host; });
    const std::uint64_t total = last == before.end() ? left : std::max(last->total, last->done + left);
    work.push_back({kind, host, total - left, total});
  };
  const auto moving = static_cast<std::uint64_t>(std::ranges::count_if(
      map.groups.unsettled(), [&map](GroupId id) { return map.find(id)->future() != map.find(id)->members; }));
  for (const auto& [id, host] : map.hosts) {
    if (host.state == HostEntry::State::draining) add(Kind::drain, id, map.groups.use_of(id).stored);
  }
  if (map.rebalance != LogIndex{}) add(Kind::rebalance, {}, moving + later_moves(map));
  if (work.empty() && moving != 0) add(Kind::move, {}, moving);
  return work;
}

}  // namespace libraft::placement
