// raft_sim: runs simulated clusters with faults. docs/using/simulation.md is the guide.
#include "map_service.hpp"

int main(int argc, char** argv) {
  return libraft::testkit::simulate_main(
      argc, argv, raft_sim::map_service(),
      {.about = "Simulates clusters of a key-value service and injects faults.", .version = LIBRAFT_VERSION});
}
