// Operator: makes the calls of Placement on the simulated hosts, and remembers what the cluster should have.
//
//   iM17  without force, a host discards no replica of a group that no other running host has
#pragma once

#include "placed/faults/passing_faults.hpp"
#include "placed/fleet.hpp"
#include "placement/operations/operations.hpp"

#include <libraft/export.hpp>

#include <cstddef>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>

namespace libraft::testkit::placed {

class LIBRAFT_EXPORT Operator {
 public:
  Operator(Fleet& fleet, PassingFaults& faults)
      : fleet_(fleet), faults_(faults), random_(fleet.stage.stream(Draws::operations)) {}

  // These only begin a call. They do nothing if the host has no placement.

  void ask(SimulatedHost& host, placement::Operation operation);
  void create(SimulatedHost& host, GroupId group);
  /// Creates a group that is new, or deletes one.
  void turn_over();
  /// Creates or deletes a group, adds or removes a host, moves a replica, or rebalances.
  void change_something();
  /// Begins or ends a maintenance, changes a number of replicas, cancels, or removes all replicas of a group by hand.
  void tune_something();
  /// Keeps the backup in `backups`.
  void back_up(SimulatedHost& host, GroupId group);
  /// Restores the group from `backups` into the cluster of this host.
  void restore(SimulatedHost& host, GroupId group, const std::function<void(const Expected<>&)>& done);
  /// Saves a replica that the host has set aside, checks the backup (iM9), and may then discard the replica.
  void save(SimulatedHost& host, const std::string& id, bool discards);
  /// Discards a replica that is set aside, unless the host refuses.
  void discard_without_force(SimulatedHost& host, const std::string& id);
  /// Deletes the folders of the hosts that say so, and the replicas that they list as redundant or empty. That excuses
  /// no loss of a write (iM7).
  void delete_what_is_safe();

  /// Repeats the operation on any host but `except` until it ends. Returns false if the cluster refuses it.
  bool complete(const placement::Operation& operation, NodeId except = {});

  [[nodiscard]] placement::Add addition_of(NodeId host) const { return {{host, fleet_.site.addresses.at(host)}}; }
  [[nodiscard]] std::size_t factor_of(GroupId group) const { return single_voters.contains(group) ? 1 : kFactor; }
  /// Notes that the group is to be deleted. Returns false, and does nothing, if it is not wanted.
  bool give_up(GroupId group);

  std::set<GroupId> single_voters;
  std::set<GroupId> wanted;
  std::set<GroupId> deleted;
  std::set<GroupId> resized;  ///< at some time, the operator has asked for another number of voters than factor_of()
  std::set<NodeId> added;
  std::set<NodeId> removed;
  std::set<NodeId> spared;  ///< change_something() neither adds nor removes these hosts
  std::map<GroupId, std::string> backups;
  std::function<void()> between_attempts = [] {};  ///< of complete()

 private:
  Fleet& fleet_;
  PassingFaults& faults_;
  RandomStream random_;
  std::set<std::pair<NodeId, std::string>> tried_;  // by delete_what_is_safe()
};

}  // namespace libraft::testkit::placed
