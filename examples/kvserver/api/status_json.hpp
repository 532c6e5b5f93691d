// The JSON that tells clients about a node and its leader.
#pragma once

#include <libraft/http/node_names.hpp>
#include <libraft/status.hpp>

#include <string>

namespace kvserver {

/// The answer to a request that only the leader can handle.
[[nodiscard]] std::string not_leader_json(const libraft::Status& status, const libraft::readable::NodeNames& names);
/// The body of GET /health for a node that works.
[[nodiscard]] std::string health_json(const libraft::Status& status, const libraft::readable::NodeNames& names);

}  // namespace kvserver
