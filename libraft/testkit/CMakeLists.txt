# The testkit helps users to test their services. It contains conformance suites, failing disks, simulated clusters and a
# linearizability checker.
libraft_optimize(2)

# The conformance suites and disks are separate, so that tests which need only these do not build the simulator.
libraft_sources(suites conformance disk)
add_library(libraft_suites OBJECT ${suites})
libraft_compiled(libraft_suites)
target_link_libraries(libraft_suites PUBLIC libraft PRIVATE fmt::fmt)
libraft_library(libraft_testkit OUTPUT_NAME raft-cpp-testkit EXPORT_NAME testkit
  DIRS simulation checks specification run run/faults run/phases run/program run/workloads
    placed placed/checks placed/faults placed/host placed/operator linearizability)
target_sources(libraft_testkit PRIVATE $<TARGET_OBJECTS:libraft_suites>)
target_link_libraries(libraft_testkit PUBLIC libraft PRIVATE fmt::fmt)
target_compile_definitions(libraft_testkit PRIVATE LIBRAFT_VERSION="${PROJECT_VERSION}")
libraft_has_small_numbers(libraft_suites)
libraft_has_small_numbers(libraft_testkit)

libraft_join(libraft_testkit simulation checks specification linearizability)
libraft_join(libraft_testkit run)
libraft_join(libraft_testkit placed)
libraft_precompile(libraft_testkit <algorithm> <map> <set> <libraft/core.hpp> <libraft/testkit/simulation.hpp> <fmt/format.h>)
