libraft_tool(raft_sim main.cpp OWN_COMMAND_LINE LIBRARIES libraft_testkit)
target_sources(raft_sim PRIVATE map_service.cpp)
target_compile_definitions(raft_sim PRIVATE LIBRAFT_VERSION="${PROJECT_VERSION}")
libraft_has_small_numbers(raft_sim)
