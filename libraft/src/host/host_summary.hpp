// Condenses the states of many groups.
#pragma once

#include <libraft/group_host.hpp>
#include <libraft/status.hpp>

#include <map>
#include <string>

namespace libraft::hosting {

/// Returns UnhealthyGroup::problem, or an empty text. `voters_wanted` is the number that it should have, or zero.
[[nodiscard]] std::string worst_problem_of(const Status& status, std::uint64_t voters_wanted);
/// Counts one group.
void add_status(const Status& status, HostSummary& summary, std::uint64_t voters_wanted = 0);
/// Adds the status of the placement group, which counts as none of the groups.
void add_placement(const Status& status, HostSummary& summary);
/// Adds the problems of the host as a whole. Call it last.
void add_host(NodeId self, std::map<NodeId, Failure> link_errors, HostSummary& summary);
/// Keeps the space of a folder if no other one has less room for its reserve.
void add_space(const DiskSpace& space, HostSummary& summary);
void add_metrics(const Metrics& metrics, Metrics& sum);

}  // namespace libraft::hosting
