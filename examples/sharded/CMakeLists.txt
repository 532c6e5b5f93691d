add_executable(sharded main.cpp)
target_link_libraries(sharded PRIVATE libraft::admin)
libraft_warnings(sharded)
