// Tombstone: what a host keeps of a replica whose data it has removed (docs/decisions/0061).
//
// A member with an old log may list the host as a voter without an incarnation. It then takes the next replica on that
// host for the removed one. So the next one keeps its promises: it follows no earlier term (thesis §3.3), has no second
// vote (§3.4), and votes for no older log (§3.6.1).
#pragma once

#include "core/members.hpp"

#include <libraft/configuration.hpp>
#include <libraft/types.hpp>

namespace libraft::core {

struct Tombstone {
  Term term = {};
  LogId last = {};
  Incarnation founder = {};  ///< zero if the replica knew of no committed one

  [[nodiscard]] bool may_be_of(Incarnation history) const {
    return founder == Incarnation{} || history == Incarnation{} || history == founder;
  }
  /// Returns the default for another history.
  [[nodiscard]] Tombstone within(Incarnation history) const { return may_be_of(history) ? *this : Tombstone(); }
  /// Returns true if a replica with this newest configuration must keep the promises. An entry that records its own
  /// incarnation is newer than all of them, even if a rollback of the group has given it a lower index.
  [[nodiscard]] bool binds(const Disk& replica, const Configuration& newest) const {
    const Peer* const voter = find(newest.voters, replica.id);
    return may_be_of(newest.founder) && (voter == nullptr || voter->incarnation != replica.incarnation);
  }
  friend bool operator==(const Tombstone&, const Tombstone&) = default;
};

}  // namespace libraft::core
