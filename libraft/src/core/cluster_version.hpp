// The versions of the cluster: when a leader may raise them, and which followers are too old for them.
//
// The thesis has no such rule. It follows the state machine versions of LogCabin and the cluster version of etcd.
#pragma once

#include "core/context.hpp"

#include <libraft/versions.hpp>

namespace libraft::core {

/// On a leader: returns the versions for its next configuration, if that adds no member. They are higher than those
/// in force only if every member, learners included, supports and allows them.
[[nodiscard]] Versions agreed_versions(Context& context);

/// Returns true if the follower has said that it cannot read the log. It gets only heartbeats, whose replies show when
/// it has been upgraded.
[[nodiscard]] bool cannot_read_log(const State& state, const Progress& progress);

}  // namespace libraft::core
