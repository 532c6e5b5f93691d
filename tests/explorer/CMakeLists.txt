# raft_explore visits every state of small clusters.
libraft_optimize(2)
file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cpp)
list(REMOVE_ITEM sources ${CMAKE_CURRENT_SOURCE_DIR}/main.cpp)
add_library(explorer STATIC ${sources})
target_include_directories(explorer PUBLIC ${PROJECT_SOURCE_DIR}/tests ${PROJECT_SOURCE_DIR}/libraft/src
  ${PROJECT_SOURCE_DIR}/libraft/testkit/src)
target_link_libraries(explorer PUBLIC protocol_digest libraft fmt::fmt PRIVATE libraft_xxhash)
libraft_warnings(explorer)

if(TARGET raft_command_line)
  add_executable(raft_explore main.cpp)
  target_link_libraries(raft_explore PRIVATE explorer raft_command_line fmt::fmt)
  libraft_warnings(raft_explore)
endif()
