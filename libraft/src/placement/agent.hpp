// Agent: decides what one host must do so that its replicas agree with the cluster map.
//
// It keeps no plan. Each round looks at the map and the replicas anew, so any step may fail or be cut off by a crash.
// A round looks at the groups that have changed, and at those that needed a step the last time. Only a sweep looks at
// all replicas, and finds what no change of the map tells, such as a new leader or a failure.
#pragma once

#include "placement/map/cluster_map.hpp"
#include "placement/voter_watch.hpp"

#include <libraft/export.hpp>
#include <libraft/result.hpp>
#include <libraft/status.hpp>

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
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
  enum class Fate {
    deleted,    ///< its data are provably redundant
    set_aside,  ///< if it has any
    forked,     ///< set aside as one that may have gone on without its group
  };

  GroupId group;
  Fate fate = Fate::set_aside;
  std::string reason = {};  ///< continues "... because"
  Incarnation seen = {};    ///< of the node that the agent has looked at, or zero. Another one must stay.
  LogIndex revision = {};   ///< if not zero, send LeaveGroup afterwards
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
  /// What a round knows about a replica.
  struct Seen {
    Status status;
    Incarnation founder = {};     ///< if the node knows it to be committed
    bool is_quarantined = false;  ///< see node::Provenance
    bool is_foreign = false;      ///< the host has had it under another placement, which it has left
    bool awaits_cluster = false;  ///< see CoreStatus
  };
  /// What a round knows about the host.
  struct Local {
    std::span<const GroupId> groups;  ///< those that it has gained or lost since the last round; in a sweep, all
    std::function<std::optional<Seen>(GroupId)> look_at;
    /// Returns true if the user has removed the replica, and has not created it again.
    std::function<Result<bool>(GroupId)> is_declined;
    TimePoint now;
    const Status* placement = nullptr;  ///< of the node of the placement group
    bool is_sweep = true;
    std::set<NodeId> unreachable = {};
    bool is_placement_new = false;  ///< the host has recovered or joined its placement since its start
  };

  /// A replica that the map does not list is set aside when it has heard of no leader for `patience`. One that has
  /// failed on a full volume starts again at that interval.
  Agent(JoinHost self, Duration patience, std::optional<Duration> replace_after = {})
      : self_(std::move(self)), patience_(patience), voters_({replace_after, patience, patience / 2}) {}

  /// Returns true if a change of `map` may concern any replica.
  [[nodiscard]] bool needs_sweep(const ClusterMap& map) const;
  /// See VoterWatch::has_suspects().
  [[nodiscard]] bool has_suspects() const { return voters_.has_suspects(); }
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
  class Round;

  [[nodiscard]] bool is_known_to(const ClusterMap& map) const;

  const JoinHost self_;
  const Duration patience_;
  VoterWatch voters_;
  ClusterMap map_;                // of the last round
  std::vector<GroupId> pending_;  // the next round looks at them again
  TimePoint restart_at_ = TimePoint::min();
  std::map<GroupId, TimePoint> orphaned_since_;
  std::map<GroupId, Move> moves_;
  std::map<GroupId, Told> told_;
  std::vector<NodeId> in_maintenance_;              // as in the last round
  std::map<GroupId, TimePoint> next_handovers_at_;  // for the maintenance of this host
};

}  // namespace libraft::placement
