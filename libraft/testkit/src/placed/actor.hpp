// Actor: the base of all that scripts a part of a run of hosts.
#pragma once

#include "placed/operator/operator.hpp"
#include "placed/operator/recoveries.hpp"
#include "placed/routed_clients.hpp"

#include <cstddef>
#include <iterator>
#include <vector>

namespace libraft::testkit::placed {

struct Actors {
  Fleet& fleet;
  PassingFaults& faults;
  Operator& calls;
  Recoveries& recoveries;
  RoutedClients& clients;
};

class Actor {
 protected:
  Actor(const Actors& actors, Draws purpose) : actors_(actors), random_(stage_.stream(purpose)) {}

  /// `among` must not be empty.
  [[nodiscard]] auto any_of(const auto& among) {
    return *std::next(among.begin(), static_cast<std::ptrdiff_t>(random_.below(among.size())));
  }

  const Actors actors_;
  Fleet& fleet_ = actors_.fleet;
  Stage& stage_ = fleet_.stage;
  PassingFaults& faults_ = actors_.faults;
  Operator& calls_ = actors_.calls;
  Recoveries& recoveries_ = actors_.recoveries;
  RoutedClients& clients_ = actors_.clients;
  RandomStream random_;
};

struct EndingNeeds {
  NodeId moved_host = {};                    ///< has a new address
  bool recovery = false;                     ///< a group may have lost its quorum for good
  std::vector<GroupId> foreign_groups = {};  ///< a host has had groups with these ids in another cluster
  bool drill = false;                        ///< follows when the cluster is sound
};

/// Ends all faults, completes what the operator has begun, and checks the result.
LIBRAFT_EXPORT void run_ending(const Actors& actors, EndingNeeds needs);
/// Puts a sound cluster into one lasting situation, and ends that again. The `active` hosts run, and have exactly the
/// replicas of the map.
void run_drill(const Actors& actors, std::vector<NodeId> active);
/// Two hosts are lost in the middle of whatever goes on, and the operator follows the manual: waits, and recovers what
/// lacks a quorum. A survivor may run out of space meanwhile. The lost hosts may be replaced and removed before they
/// return.
void lose_two_hosts(const Actors& actors, RandomStream& random);
/// A workload for core/tombstone.hpp: a group leaves a host and comes back, while a voter with its first entry is down.
/// Call it when the creation of `group` has just begun, on four hosts. At the end, the old voter and the new replica
/// have been alone with each other for a while. It gives up if the cluster takes another course.
void move_away_and_back(const Actors& actors, GroupId group, RandomStream& random);

}  // namespace libraft::testkit::placed
