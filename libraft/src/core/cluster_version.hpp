// The versions of the cluster: with which it begins, how old data reach the floor, when a leader may raise them
// further, and which followers are too old.
//
// The thesis has no such rule. It follows the state machine versions of LogCabin and the cluster version of etcd.
#pragma once

#include "core/context.hpp"

#include <libraft/versions.hpp>

namespace libraft::core {

/// Returns true if commands may follow this configuration. No version below the floor has rules for them but those of
/// replay (docs/decisions/0022).
[[nodiscard]] bool reaches_floor(const State& state, const Configuration& configuration);
/// Returns `next` with these versions. If it could not have attributes before, it gets those of CoreStart.
[[nodiscard]] Configuration with_versions(const State& state, Configuration next, const Versions& versions);

/// On a new leader with an empty log: holds `first` back until advance_founding() knows its versions. So the log has
/// them before any command, and a successor with an empty log decides anew.
void begin_founding(Context& context, Configuration first);
/// Appends the first entry when no further answer could raise its versions, or when the wait for answers is over.
void advance_founding(Context& context);

/// On a leader: returns the versions for its next configuration, if that adds no member. They reach the floor, whatever
/// the members say. They rise beyond it only if every member, learners included, supports and allows them.
[[nodiscard]] Versions agreed_versions(Context& context);

/// Returns true if the follower has said that it cannot read the log. It gets only heartbeats, whose replies show when
/// it has been upgraded.
[[nodiscard]] bool cannot_read_log(const State& state, const Progress& progress);

}  // namespace libraft::core
