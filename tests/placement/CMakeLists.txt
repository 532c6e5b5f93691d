# The simulator of the placement and the routing.
add_executable(placement_sim cluster.cpp host_folder.cpp ledger.cpp main.cpp nemesis.cpp simulated_host.cpp trial.cpp)
target_include_directories(placement_sim PRIVATE
  ${PROJECT_SOURCE_DIR}/tests ${PROJECT_SOURCE_DIR}/libraft/src ${PROJECT_SOURCE_DIR}/libraft/testkit/src)
target_link_libraries(placement_sim PRIVATE libraft_testkit libraft_xxhash fmt::fmt)
set_target_properties(placement_sim PROPERTIES CXX_EXTENSIONS OFF)
target_compile_options(placement_sim PRIVATE $<$<CONFIG:Release>:-O1>)
libraft_warnings(placement_sim)
add_test(NAME "placement_sim: 11 seeds" COMMAND placement_sim 1 11)
set_tests_properties("placement_sim: 11 seeds" PROPERTIES LABELS simulation)
