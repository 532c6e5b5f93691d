// kvserver --demo: a cluster of three nodes on this machine, for people who want to see it survive failures.
#pragma once

namespace kvserver {

/// Starts three nodes in a temporary folder, and a page that shows them and can break them. Runs until a signal asks it
/// to stop, and then removes everything. `program` is argv[0]. Returns the exit code.
int run_demo(const char* program);

}  // namespace kvserver
