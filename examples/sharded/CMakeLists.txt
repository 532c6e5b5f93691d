add_executable(sharded main.cpp)
target_link_libraries(sharded PRIVATE libraft::admin)
set_target_properties(sharded PROPERTIES CXX_EXTENSIONS OFF)
libraft_warnings(sharded)
