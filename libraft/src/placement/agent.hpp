// Agent: decides what one host must do so that its replicas agree with the cluster map.
//
// It keeps no plan. Each round looks at the map and the replicas anew, so any step may fail or be cut off by a crash.
#pragma once

#include "placement/cluster_map.hpp"

#include <libraft/export.hpp>
#include <libraft/status.hpp>

#include <functional>
#include <map>
#include <optional>
#include <span>
#include <utility>
#include <vector>

namespace libraft::placement {

struct NewReplica {
  GroupId group;
  std::vector<Peer> founders;  ///< empty if the group exists
  NodeId leader;               ///< the preferred one, or zero
};

struct Steps {
  struct Change {
    GroupId group;
    Membership goal;
    LogId only_after;
  };

  /// Delete the data of these groups. Then send each of the commands that has a revision.
  std::vector<LeaveGroup> removals;
  std::vector<NewReplica> creations;
  std::vector<std::pair<GroupId, NodeId>> preferences;  ///< see Node::follow_placement()
  std::vector<GroupId> confirmations;                   ///< get a read index, and then call Agent::on_confirmed()
  std::vector<Change> changes;
  std::vector<std::pair<GroupId, NodeId>> transfers;
  std::vector<Command> commands;
  bool is_waiting = false;  ///< for a replica, so the next round should follow soon
};

class LIBRAFT_EXPORT Agent {
 public:
  /// What a round knows about the host.
  struct Local {
    std::span<const GroupId> groups;  ///< ascending
    std::function<std::optional<Status>(GroupId)> status_of;
    /// Returns true if the user has removed the replica, and has not created it again.
    std::function<bool(GroupId)> is_declined;
    TimePoint now;
  };

  /// A replica that the map does not list is deleted when it has heard of no leader for `patience`. One that has
  /// failed on a full volume starts again at that interval.
  Agent(JoinHost self, Duration patience) : self_(std::move(self)), patience_(patience) {}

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
  class Round;

  const JoinHost self_;
  const Duration patience_;
  TimePoint restart_at_ = TimePoint::min();
  std::map<GroupId, TimePoint> orphaned_since_;
  std::map<GroupId, Move> moves_;
  std::map<GroupId, std::pair<Incarnation, NodeId>> preferences_;  // that the running nodes have
};

}  // namespace libraft::placement
