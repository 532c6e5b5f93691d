// Two hosts are lost in the middle of whatever goes on, and the operator follows the manual.
#pragma once

#include "placed/faults/incident.hpp"

namespace libraft::testkit::placed {

/// The operator waits, and recovers what lacks a quorum. A survivor may run out of space meanwhile. The lost hosts may
/// be replaced and removed before they return.
void lose_two_hosts(const Incident::Actors& actors, RandomStream& random);

}  // namespace libraft::testkit::placed
