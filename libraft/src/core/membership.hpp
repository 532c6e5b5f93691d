// Changes of the members (thesis §4).
//
// A change begins with a configuration that names the goal and adds the new members as learners. Whichever node leads
// then takes one step after the other, each when the configuration before it is committed:
//
//     {1 2 3}, goal {2 3 4}, learner 4     4 receives the log
//     {2 3 4} and {1 2 3}                  joint consensus: each decision needs both majorities (§4.3)
//     {2 3 4}                              the end; node 1 is not a member any more
//
// Until joint consensus begins, the goal {1 2 3} cancels the change; see goal_that_cancels().
//
// In the same way, the new disk of a member takes the place of the old one.
#pragma once

#include "core/context.hpp"

#include <libraft/core.hpp>

namespace libraft::core {

void on_change_requested(Context& context, const ChangeRequested& request);
/// On a leader: takes the next step if there is one. Returns true if the cluster has removed this leader.
[[nodiscard]] bool advance_membership(Context& context);

}  // namespace libraft::core
