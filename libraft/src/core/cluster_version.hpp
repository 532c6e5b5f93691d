// The versions of the cluster: with which it begins, when a leader may raise them, and which followers are too old.
//
// The thesis has no such rule. It follows the state machine versions of LogCabin and the cluster version of etcd.
#pragma once

#include "core/context.hpp"

#include <libraft/versions.hpp>

namespace libraft::core {

/// On a new leader with an empty log: holds `first` back until advance_founding() knows its versions. So the log has
/// them before any command, and a successor with an empty log decides anew (docs/decisions/0022).
void begin_founding(Context& context, Configuration first);
/// Appends the first entry when all members have answered, or when a quorum has and the wait for the others is over.
void advance_founding(Context& context);

/// On a leader: returns the versions for its next configuration, if that adds no member. They are higher than those
/// in force only if every member, learners included, supports and allows them.
[[nodiscard]] Versions agreed_versions(Context& context);

/// Returns true if the follower has said that it cannot read the log. It gets only heartbeats, whose replies show when
/// it has been upgraded.
[[nodiscard]] bool cannot_read_log(const State& state, const Progress& progress);

}  // namespace libraft::core
