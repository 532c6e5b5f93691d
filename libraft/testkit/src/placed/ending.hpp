// Ending: when all faults have ended, the operator completes what has begun, and the cluster must become what was
// asked.
//
//   iM5  hosts start, calls end, and each host has exactly the replicas that the map lists
//   iM6  each host serves each group, also with one link down
//   iM10 a recovery of the placement that has ended prevails over each earlier one
#pragma once

#include "placed/faults/incident.hpp"

#include <libraft/export.hpp>

#include <memory>
#include <string>
#include <vector>

namespace libraft::testkit::placed {

class LIBRAFT_EXPORT Ending {
 public:
  struct Needs {
    NodeId moved_host = {};                    ///< has a new address
    bool recovery = false;                     ///< a group may have lost its quorum for good
    std::vector<GroupId> foreign_groups = {};  ///< a host has had groups with these ids in another cluster
    bool drill = false;                        ///< follows when the cluster is sound
  };

  Ending(const Incident::Actors& actors, Needs needs);

  void run();

 private:
  [[nodiscard]] bool calls_open() const;
  /// Restarts all hosts with the address of the moved one in their setup.
  void announce_address();
  void unite_placements();
  /// Returns the founder of the placement that the operator takes for the right one.
  [[nodiscard]] Incarnation chosen_placement();
  [[nodiscard]] bool has_stopped_host() const;
  /// Tells the hosts of other placements to give way, and restarts those of this one that a stranger has stopped.
  void end_meetings(Incarnation placement);
  /// Returns true if the voters of a new group wait for a history that one of them has had. Only the operator may give
  /// it up.
  [[nodiscard]] bool is_bootstrap_blocked(const std::vector<GroupId>& groups);
  void recover_groups();
  [[nodiscard]] Expected<RecoveryPlan> recover_on(SimulatedHost& host);
  void replace_lost_group(SimulatedHost& host, GroupId group);
  /// Does what the messages about durable states ask for.
  void clear_states();
  void complete_operations();
  void complete_deletions();
  /// Creates the groups that a recovered placement lacks although a host has had them, and recovers those that wait.
  void create_forgotten_groups();
  /// Ends each maintenance and the hold of the feed, and gives the groups their usual number of voters.
  void undo_tuning();
  /// Returns false after a violation.
  [[nodiscard]] bool await_soundness();
  [[nodiscard]] SimulatedHost* placement_leader();
  /// Says how the replicas differ from what the operator has asked for.
  [[nodiscard]] std::string problem();
  void check_service();

  const Incident::Actors actors_;
  Fleet& fleet_;
  Stage& stage_;
  PassingFaults& faults_;
  Operator& calls_;
  Recoveries& recoveries_;
  RoutedClients& clients_;
  const Needs needs_;
  RandomStream random_;
  std::vector<NodeId> active_;
};

}  // namespace libraft::testkit::placed
