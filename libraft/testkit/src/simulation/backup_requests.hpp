// Backups of simulated nodes.
#pragma once

#include <libraft/backup.hpp>
#include <libraft/options.hpp>
#include <libraft/testkit/simulation.hpp>

#include <functional>
#include <memory>

namespace libraft::testkit {

/// Keeps files open, so it belongs to the process of its node, and expires with it.
using OpenBackup = std::weak_ptr<libraft::Backup>;

/// See RaftNode::async_backup. The node must be up. After an error, `done` gets an expired backup.
void request_backup(Simulation& simulation, NodeId at, const BackupOptions& options,
                    std::function<void(OpenBackup)> done);

}  // namespace libraft::testkit
