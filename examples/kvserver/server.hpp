// Runs a node: opens its files and ports, and stops it.
#pragma once

#include "config.hpp"

namespace kvserver {

/// Makes the data of this node the only ones of a new cluster, after a question. For a cluster that lost its majority.
[[nodiscard]] int recover(Config config);

/// Fills the empty folder of this node from the file of a backup. The node is then the only member of a new cluster.
[[nodiscard]] int restore(Config config, const std::string& backup);

/// Runs the node until SIGTERM or SIGINT and returns the exit code. Start no other thread before. If stopping takes
/// longer than 5 seconds, for example because a client does not read its answer, this function ends the process.
[[nodiscard]] int serve(const Config& config);

}  // namespace kvserver
