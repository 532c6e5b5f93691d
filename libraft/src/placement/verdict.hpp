// Decides whether a replica must stop, and whether its data may go (docs/decisions/0053).
//
// A host deletes a replica only if the history of that replica has removed it by a committed change, if that history
// was deleted, or if the replica has no entry. It sets each other one aside. verdict.cpp has the table.
#pragma once

#include "placement/agent.hpp"

#include <libraft/export.hpp>

#include <optional>
#include <string>

namespace libraft::placement {

struct Verdict {
  Removal::Fate fate = Removal::Fate::set_aside;
  std::string reason;
  bool needs_patience = false;  ///< it counts only if each round gives it for some time
};

/// Returns the founder of the history of a replica, or zero if the replica shows none.
[[nodiscard]] inline Incarnation history_of(const Agent::Seen& seen) {
  return seen.founder != Incarnation{} ? seen.founder : seen.status.configuration.founder;
}

[[nodiscard]] inline bool must_leave(const GroupEntry& entry, NodeId host) {
  return !entry.target && contains(entry.leavers, host);
}

/// Returns nullopt if the replica may stay. It is not starting. `entry` is null if the map lacks its group.
[[nodiscard]] LIBRAFT_EXPORT std::optional<Verdict> verdict_on(const Agent::Seen& seen, const GroupEntry* entry);
/// Judges a replica that a removed host still has. Such a host cannot read the map.
[[nodiscard]] LIBRAFT_EXPORT Verdict verdict_after_removal(const Status& status);

/// Returns true if the group has each entry of an intact replica of `history` whose log ends with `last`, or if the
/// user has deleted that history.
[[nodiscard]] LIBRAFT_EXPORT bool is_redundant(Incarnation history, LogId last, const GroupEntry& entry);

}  // namespace libraft::placement
