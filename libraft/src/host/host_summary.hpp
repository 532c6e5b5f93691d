// Condenses the states of many groups.
#pragma once

#include <libraft/group_host.hpp>
#include <libraft/status.hpp>

#include <string>

namespace libraft::hosting {

/// Returns the most serious problem of a group, or an empty string if it is healthy.
[[nodiscard]] std::string problem_of(const Status& status);
/// Counts one group.
void add_status(const Status& status, HostSummary& summary);
void add_metrics(const Metrics& metrics, Metrics& sum);

}  // namespace libraft::hosting
