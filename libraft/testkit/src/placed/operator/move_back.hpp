// A workload for core/tombstone.hpp: a group leaves a host and comes back, while a voter with its first entry is down.
#pragma once

#include "placed/faults/incident.hpp"

namespace libraft::testkit::placed {

/// Call it when the creation of `group` has just begun, on four hosts. At the end, the old voter and the new replica
/// have been alone with each other for a while. It gives up if the cluster takes another course.
void move_away_and_back(const Incident::Actors& actors, GroupId group, RandomStream& random);

}  // namespace libraft::testkit::placed
