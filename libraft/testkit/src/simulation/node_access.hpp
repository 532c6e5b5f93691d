// Calls and faults of simulated nodes that the public Simulation does not have.
#pragma once

#include "node/node.hpp"

#include <libraft/backup.hpp>
#include <libraft/export.hpp>
#include <libraft/options.hpp>
#include <libraft/testkit/simulation.hpp>

#include <cstdint>
#include <functional>
#include <memory>

namespace libraft::testkit {

/// The node must be up. A crash destroys it, and its requests never complete then.
[[nodiscard]] LIBRAFT_EXPORT node::Node& node_of(Simulation& simulation, NodeId id);
/// Gives each node its limits, from its next start on.
LIBRAFT_EXPORT void set_limits(Simulation& simulation, std::function<base::Limits(NodeId)> limits_of);
/// Tells each node this, from its next start on, as a host would.
LIBRAFT_EXPORT void set_provenance(Simulation& simulation, const node::Provenance& provenance);
/// Returns the options with which the node would start.
[[nodiscard]] NodeOptions next_options_of(Simulation& simulation, NodeId id);
/// Returns a storage on the data of a node that is not up. No watcher sees its calls.
[[nodiscard]] std::unique_ptr<Storage> offline_storage_of(Simulation& simulation, NodeId id);
/// Returns the newest cluster version that the storages of all starts so far have declared.
[[nodiscard]] std::uint32_t storage_version_of(Simulation& simulation);
/// Stops the monotonic clock of a paused machine until the pause ends, as a suspension does.
void suspend_clock(Simulation& simulation, NodeId id);
/// See SimulatedRuntime::set_wall_offset().
void set_wall_offset(Simulation& simulation, NodeId id, Duration offset);
[[nodiscard]] WallTime wall_time_of(Simulation& simulation, NodeId id);

/// Keeps files open, so it belongs to the process of its node, and expires with it.
using OpenBackup = std::weak_ptr<libraft::Backup>;

/// See RaftNode::async_backup. The node must be up. After an error, `done` gets an expired backup.
void request_backup(Simulation& simulation, NodeId at, const BackupOptions& options,
                    std::function<void(OpenBackup)> done);

}  // namespace libraft::testkit
