// Stops many groups at the same time.
#pragma once

#include "host/group_table.hpp"

#include <libraft/raft_node.hpp>
#include <libraft/status.hpp>

#include <optional>
#include <vector>

namespace libraft::hosting {

/// Returns options that neither hand over nor wait for requests.
[[nodiscard]] StopOptions stop_at_once();
/// Leaves in `replicas` those that have stopped, and returns the first failure.
[[nodiscard]] std::optional<Failure> stop_replicas(std::vector<Replica>& replicas, const StopOptions& options);

}  // namespace libraft::hosting
