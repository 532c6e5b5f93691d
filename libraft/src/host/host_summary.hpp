// Condenses the states of many groups.
#pragma once

#include <libraft/group_host.hpp>
#include <libraft/status.hpp>

#include <string>

namespace libraft::hosting {

struct Problem {
  std::string text;  ///< empty if the group is healthy
  NodeId host = {};  ///< the other host that causes it, or zero
};

/// Returns the most serious problem of a group. `voters_wanted` is the number that it should have, or zero.
[[nodiscard]] Problem problem_of(const Status& status, std::uint64_t voters_wanted);
/// Counts one group.
void add_status(const Status& status, HostSummary& summary, std::uint64_t voters_wanted = 0);
/// A part of add_status(). Clocks and options make no group unhealthy, because they cost no fault tolerance, and a
/// rolling restart must pass them.
void add_disagreements(const Status& status, HostSummary& summary);
/// Keeps the space of a folder if no other one has less room for its reserve.
void add_space(const DiskSpace& space, HostSummary& summary);
void add_metrics(const Metrics& metrics, Metrics& sum);

}  // namespace libraft::hosting
