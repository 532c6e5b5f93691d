// Draft: the plan of one round while the rules of the planner add to it, and the choice of a host for a replica.
#pragma once

#include "placement/planner/planner.hpp"

#include <cstddef>
#include <cstdint>
#include <unordered_map>
#include <vector>

namespace libraft::placement {

enum class Lack : std::uint8_t { none, groups_max, space };

/// Leaves a fifth of the capacity for the groups to grow, and for the errors of their sizes.
[[nodiscard]] std::uint64_t spare_bytes(const HostEntry& host, const HostUse& use);
/// `group` has no replica on the host yet. One also needs space for its next snapshot.
[[nodiscard]] Lack lack_for(const HostEntry& host, const HostUse& use, const GroupEntry& group);
[[nodiscard]] inline Lack lack_for(const ClusterMap& map, NodeId host, const GroupEntry& group) {
  return group.needs(host) ? Lack::none : lack_for(*map.find(host), map.groups.use_of(host), group);
}

/// All that the planner knows about a host, including the effects of its own commands.
struct HostFacts {
  NodeId id;
  const HostEntry* entry = nullptr;  ///< null if the map lacks it
  std::size_t zone = 0;              ///< equal for the hosts of one zone; zero without one
  HostUse use = {};
  std::size_t incoming = 0;
  std::uint64_t incoming_bytes = 0;
  bool is_active = false;
  // See Liveness.
  bool is_up = false;
  bool is_down = false;
  bool is_dead = false;
  bool is_full = false;
  bool is_unfit = false;  ///< for a new replica, or to lead
};

/// A replica that needs a host.
struct Vacancy {
  GroupId id;
  const GroupEntry& group;
  const ReplicaSet& others;
  NodeId relieved = {};  ///< the host from which a rebalance takes it
};

/// Invariant: the facts of the hosts count `commands` as carried out.
class Draft {
 public:
  /// Both outlive the draft.
  Draft(const ClusterMap& of_cluster, const Liveness& observed);
  Draft(const Draft&) = delete;
  Draft& operator=(const Draft&) = delete;

  /// The map lists the host, or one of its groups does.
  [[nodiscard]] const HostFacts& operator[](NodeId host) const { return facts_.at(host); }
  /// Returns the active hosts in whose place no stranger answers, in ascending order.
  [[nodiscard]] const std::vector<const HostFacts*>& candidates() const { return candidates_; }
  /// Returns how many of `voters` share the zone of another `host`. A host without a zone shares none.
  [[nodiscard]] std::size_t zone_mates(const HostFacts& host, const std::vector<NodeId>& voters) const;
  [[nodiscard]] bool has_quorum(const GroupEntry& group) const;
  /// Returns true if the round has looked at enough moves. The next one goes on.
  [[nodiscard]] bool is_long() const;
  /// Returns the best host that passes all filters, or zero.
  [[nodiscard]] NodeId best_host(const Vacancy& vacancy) const;

  void place(GroupId id, const GroupEntry& group, std::vector<NodeId> voters);
  /// Does nothing if a host of the target has enough to receive already.
  void move(GroupId id, const GroupEntry& group, ReplicaSet target);

  const ClusterMap& map;
  const Liveness& liveness;
  const std::vector<GroupId> unsettled = map.groups.unsettled();
  std::vector<Command> commands;

 private:
  /// Makes the voter that leads the fewest groups the leader of one more.
  [[nodiscard]] NodeId choose_leader(const std::vector<NodeId>& voters);

  std::unordered_map<NodeId, HostFacts> facts_;
  std::vector<const HostFacts*> candidates_;
  std::size_t moves_ = 0;  // including those that cannot begin
};

/// Spreads the replicas, and then the leaders. Ends the rebalance when both are even.
void rebalance(Draft& draft);

}  // namespace libraft::placement
