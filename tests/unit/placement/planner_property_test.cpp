// The planner under clusters, faults and requests that are drawn at random.
#include "planned_cluster.hpp"

#include <algorithm>
#include <cstdint>
#include <random>
#include <string>
#include <variant>
#include <vector>

namespace libraft::placement {
namespace {

class DrawnCluster : public Planned {
 public:
  explicit DrawnCluster(std::uint64_t seed) : random_(seed), zones_(below(2) * (2 + below(3))) {
    for (std::uint64_t left = 3 + below(6); left > 0; --left) add_next_host();
    create(1 + below(24));
    hosts.may_replace = true;
  }

  /// A fault, a repair or a request.
  void disturb() {
    const NodeId host{1 + below(map.hosts.size())};
    const GroupId group{1 + below(map.groups.size())};
    switch (below(10)) {
      case 0:
        hosts.up.erase(host);
        hosts.down.insert(host);
        if (below(2) == 0) hosts.dead.insert(host);
        return;
      case 1:
      case 2:
        return bring_back(host);
      case 3:
        return apply(DrainHost{host});
      case 4:
        return add_next_host();
      case 5:
        return apply(BeginRebalance{});
      case 6:
        return apply(SetFactor{group, 1 + below(5)});
      case 7:
        return apply(JudgeVoter{group, map.find(group)->revision, host, true});
      case 8:
        return apply(SetMaintenance{host, below(2) == 0});
      default:
        hosts.may_retry = !hosts.may_retry;
    }
  }

  /// Plans once. Each move and each deletion that can proceed then ends with a chance of one in `odds`.
  void step(std::uint64_t odds) {
    const std::vector<Command> commands = plan(map, hosts, {});
    for (const Command& command : commands) {
      if (const auto* const move = std::get_if<MoveGroup>(&command)) check_tolerance(*move);
      apply(command);
    }
    for (const auto& [id, group] : GroupMap(map.groups)) {
      if (below(odds) != 0) continue;
      for (const NodeId host : group.leavers) {
        if (!group.target && hosts.up.contains(host)) apply(LeaveGroup{id, group.revision, host});
      }
      if (!group.target || 2 * working(group, group.members) <= group.members.voters.size()) continue;
      const auto can_join = [&](NodeId host) { return group.members.has(host) || works(group, host); };
      if (!std::ranges::all_of(group.target->voters, can_join)) continue;
      std::vector<Peer> voters;
      for (const NodeId host : group.target->voters) voters.push_back({host, "host"});
      apply(ReportGroup{id, voters, {}, {7}, {at}, group.revision});
    }
  }

  void heal() {
    for (const auto& [id, host] : decltype(map.hosts)(map.hosts)) {
      bring_back(id);
      apply(SetMaintenance{id, false});
      for (const auto& [group, entry] : GroupMap(map.groups)) apply(JudgeVoter{group, entry.revision, id, false});
    }
    hosts.may_retry = true;
    apply(BeginRebalance{});
  }

  [[nodiscard]] bool has_zones() const { return zones_ != 0; }

 private:
  std::uint64_t below(std::uint64_t limit) { return random_() % limit; }
  void add_next_host() { add_host(map.hosts.size() + 1, has_zones() ? std::to_string(below(zones_)) : ""); }
  void bring_back(NodeId host) {
    hosts.up.insert(host);
    hosts.down.erase(host);
    hosts.dead.erase(host);
  }
  [[nodiscard]] bool works(const GroupEntry& group, NodeId host) const {
    return hosts.up.contains(host) && !contains(group.useless, host);
  }
  [[nodiscard]] std::uint64_t working(const GroupEntry& group, const ReplicaSet& set) const {
    return static_cast<std::uint64_t>(std::ranges::count_if(set.voters, [&](NodeId id) { return works(group, id); }));
  }

  /// A host that has failed to join before gets a new chance, and counts as one that works.
  void check_tolerance(const MoveGroup& move) const {
    GroupEntry group = *map.find(move.group);
    CAPTURE(move.group.value, group.factor);
    std::erase_if(group.useless, [&](NodeId host) { return !group.members.has(host); });
    REQUIRE(move.target.voters.size() >= std::min<std::uint64_t>(group.members.voters.size(), group.factor));
    REQUIRE(working(group, move.target) >= std::min(working(group, group.members), group.factor));
    for (const NodeId host : move.target.voters) REQUIRE((group.needs(host) || hosts.up.contains(host)));
  }

  std::mt19937_64 random_;
  const std::uint64_t zones_;
};

}  // namespace

TEST_CASE("the planner never lowers the fault tolerance of a group, and converges when the faults end") {
  const std::uint64_t seed = GENERATE(range(1u, 301u));
  CAPTURE(seed);
  DrawnCluster cluster(seed);
  for (int step = 0; step < 40; ++step) {
    cluster.disturb();
    cluster.step(3);
  }
  cluster.heal();
  for (int step = 0; step < 40 && !cluster.map.groups.unsettled().empty(); ++step) cluster.step(1);
  for (int step = 0; step < 40 && cluster.map.rebalance != LogIndex{}; ++step) cluster.step(1);
  for (int step = 0; step < 3; ++step) cluster.step(1);

  CHECK(plan(cluster.map, cluster.hosts, {}).empty());
  CHECK(cluster.map.rebalance == LogIndex{});
  for (const auto& [id, group] : cluster.map.groups) {
    CHECK(group.members.voters.size() == group.factor);
    CHECK(std::ranges::all_of(group.members.voters, [&](NodeId host) { return cluster.map.is_active(host); }));
    CHECK((!group.target && group.leavers.empty()));
  }
  if (!cluster.has_zones()) CHECK(cluster.spread(false) <= 1);
}

}  // namespace libraft::placement
