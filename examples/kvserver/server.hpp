// Runs a node: opens its files and ports, and stops it.
#pragma once

#include "config.hpp"

namespace kvserver {

/// Carries out --recover (r), --restore (b), --give-way (g) or --resume (u), and returns the exit code.
[[nodiscard]] int change_cluster(Config config, char command, const std::string& backup);

/// Runs the node until SIGTERM or SIGINT and returns the exit code. Start no other thread before. If stopping takes
/// longer than 5 seconds, for example because a client does not read its answer, this function ends the process.
[[nodiscard]] int serve(const Config& config);

}  // namespace kvserver
