// Admission: a leader takes only as many commands as it can complete while their callers wait.
//
// CoreOptions::uncommitted_bytes_max bounds the memory. On a slow link, that is the work of half a minute, behind which
// each later call would time out. So if a backlog outlasts an interval, the bound falls to what that interval has
// completed. It doubles again with each interval that leaves less than it completes, like the congestion window of TCP
// (RFC 5681, section 3.1). A refusal changes nothing, so safety does not depend on it.
#pragma once

#include "core/context.hpp"

#include <cstddef>

namespace libraft::core {

/// Returns true if the leader has room for proposals of this size.
[[nodiscard]] bool admits(const State& state, const Leader& leader, std::size_t bytes);
/// On a leader, with each periodic heartbeat.
void adjust_admission(Context& context);

}  // namespace libraft::core
