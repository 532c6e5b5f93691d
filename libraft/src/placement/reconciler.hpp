// Reconciler: makes the replicas of this host agree with the map, and tells the map what only this host knows.
#pragma once

#include "placement/agent.hpp"
#include "placement/context.hpp"
#include "placement/planner/outage_watch.hpp"
#include "placement/reports.hpp"
#include "task/task_group.hpp"

#include <optional>
#include <set>
#include <vector>

namespace libraft::placement {

/// It lets the Agent decide, and only begins the steps. Invariant: a group has at most one open request of it, apart
/// from changes of its members.
class Reconciler {
 public:
  struct Outcome {
    Duration pause;           ///< until the next sweep
    bool is_waiting = false;  ///< see Steps
    bool is_synced = false;   ///< the host has all replicas that the map lists for it
  };

  /// It runs among `tasks`.
  Reconciler(const Context& context, task::TaskGroup& tasks);

  /// `own` is the status of the placement group. Without it, the replicas must not change yet.
  [[nodiscard]] Outcome run(const ClusterMap& map, const Status* own, const std::set<NodeId>& unreachable,
                            std::vector<Command>& commands);
  void on_step(const LifeStep& step, bool has_succeeded);
  /// See GroupHost::hold_log.
  void hold(GroupId group, LogIndex from);

 private:
  enum class Request : std::uint8_t { confirmation, transfer, change };

  [[nodiscard]] std::optional<Agent::Seen> look_at(const ClusterMap& map, GroupId group,
                                                   std::vector<Command>& commands);
  void begin_requests(Steps& steps);
  void begin(Request request, GroupId group,
             const std::function<void(node::Node&, const task::Future<std::error_code>&)>& send);

  const Context& context_;
  task::TaskGroup& tasks_;
  Agent agent_;
  OutageWatch voters_;
  Reports reports_;
  std::set<GroupId> busy_;                 // with an open confirmation or transfer
  std::vector<GroupId> again_;             // the next round looks at them
  TimePoint sweep_at_ = TimePoint::min();  // the next one; see Agent
  bool is_placement_new_ = false;          // see Agent::Local
  bool has_decided_ = false;
};

}  // namespace libraft::placement
