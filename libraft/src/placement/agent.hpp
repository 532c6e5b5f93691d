// Agent: decides what one host must do so that its replicas agree with the cluster map.
//
// It keeps no plan. Each round looks at the map and the replicas anew, so any step may fail or be cut off by a crash.
// A round looks at the groups that have changed, and at those that needed a step the last time. Only a sweep looks at
// all replicas, and finds what no change tells, such as a follower that has fallen silent.
#pragma once

#include "placement/map/cluster_map.hpp"
#include "placement/verdict.hpp"

#include <libraft/export.hpp>
#include <libraft/status.hpp>

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <utility>
#include <vector>

namespace libraft::placement {

struct NewReplica {
  GroupId group;
  std::vector<Peer> founders;  ///< empty if the group exists
  NodeId leader;               ///< the preferred one, or zero
  Incarnation founder = {};    ///< see node::Provenance
  bool is_restart = false;     ///< it runs already, and stops first
  bool is_unverified = false;  ///< see node::Provenance
};

/// A replica that must stop.
struct Removal {
  GroupId group;
  Verdict verdict;
  Incarnation seen = {};   ///< of the node that the agent has looked at, or zero. Another one must stay.
  LogIndex revision = {};  ///< if not zero, send LeaveGroup afterwards
};

struct Steps {
  struct Change {
    GroupId group;
    Membership goal;
    LogId only_after;
  };

  std::vector<Removal> removals;
  std::vector<std::pair<GroupId, Incarnation>> recoveries;  ///< become the only voter of a history with this founder
  std::vector<GroupId> admissions;                          ///< these are neither quarantined nor foreign any more
  std::vector<std::pair<GroupId, Incarnation>> histories;   ///< see Node::allow_history()
  std::vector<NewReplica> creations;
  std::vector<std::pair<GroupId, NodeId>> preferences;  ///< see Node::follow_placement()
  std::vector<GroupId> confirmations;                   ///< get a read index, and then call Agent::on_confirmed()
  std::vector<NodeId> in_maintenance;                   ///< no node prefers these hosts
  std::vector<std::pair<GroupId, LogIndex>> holds;      ///< see Node::hold_log()
  std::vector<std::pair<GroupId, Peer>> addresses;      ///< see Node::give_address()
  std::vector<Change> changes;
  std::vector<std::pair<GroupId, NodeId>> transfers;
  std::vector<Command> commands;
  std::vector<GroupId> forgotten;  ///< by the map, so the host needs only their ids
  GroupRanges all_forgotten;
  std::vector<GroupId> led;      ///< by this host, among those that the round has looked at
  bool must_hand_over = false;   ///< this host is in maintenance, and leads a group that another one may lead
  bool may_be_outdated = false;  ///< the map may be from an old image, so each recovered replica begins in quarantine
  bool is_waiting = false;       ///< for a replica, so the next round should follow soon
};

class LIBRAFT_EXPORT Agent {
 public:
  using Seen = SeenReplica;
  /// What a round knows about the host.
  struct Local {
    std::span<const GroupId> groups;  ///< whose replicas have changed since the last round; in a sweep, all
    std::function<std::optional<Seen>(GroupId)> look_at;
    /// Returns true if the user has removed the replica, and has not created it again.
    std::function<bool(GroupId)> is_declined;
    TimePoint now;
    const Status* placement = nullptr;  ///< of the node of the placement group
    bool is_sweep = true;
    std::set<NodeId> unreachable = {};
    bool is_placement_new = false;  ///< the host has recovered or joined its placement since its start
  };

  /// `patience` is the time of ReplicaFacts::kWaited.
  Agent(JoinHost self, Duration patience) : self_(std::move(self)), patience_(patience) {}

  /// Returns true if a change of `map` may concern any replica.
  [[nodiscard]] bool needs_sweep(const ClusterMap& map) const;
  /// `map` has all commands that were committed when the last round ended. The statuses are newer still.
  [[nodiscard]] Steps decide(const ClusterMap& map, const Local& local);
  void on_confirmed(GroupId group);

 private:
  /// A move of a group that this host leads.
  struct Move {
    LogIndex revision;
    Term term;
    bool is_confirmed = false;  ///< the host has led in `term` after it had read `revision`
    bool has_handed_over = false;
  };
  /// What a running node has been told.
  struct Told {
    Incarnation node;
    NodeId leader;
    LogIndex held_from;
  };
  /// What a look at a replica leaves for the next one. The first two end unless that look renews them.
  struct Memory {
    std::optional<TimePoint> doubted_since;
    std::optional<Move> move;
    Told told;
    TimePoint hand_over_at = TimePoint::min();  ///< for the maintenance of this host
  };
  class Round;

  [[nodiscard]] bool is_known_to(const ClusterMap& map) const;

  const JoinHost self_;
  const Duration patience_;
  ClusterMap map_;                      // of the last round
  std::vector<GroupId> pending_;        // the next round looks at them again
  std::map<GroupId, Memory> replicas_;  // the placement group too
};

}  // namespace libraft::placement
