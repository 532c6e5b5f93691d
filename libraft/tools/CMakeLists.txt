# Command-line programs. They are installed as the component `tools`.
find_package(CLI11 REQUIRED)
libraft_optimize(1)

add_library(raft_command_line STATIC command_line.cpp)
target_include_directories(raft_command_line PUBLIC ${CMAKE_CURRENT_SOURCE_DIR} PRIVATE ${PROJECT_SOURCE_DIR}/libraft/src)
target_link_libraries(raft_command_line PRIVATE fmt::fmt CLI11::CLI11)
target_compile_definitions(raft_command_line PRIVATE LIBRAFT_VERSION="${PROJECT_VERSION}")
target_compile_features(raft_command_line PUBLIC cxx_std_23)
libraft_warnings(raft_command_line)

# libraft_tool(name source [OWN_COMMAND_LINE] [LIBRARIES ...])
function(libraft_tool name source)
  cmake_parse_arguments(ARG "OWN_COMMAND_LINE" "" "LIBRARIES" ${ARGN})
  add_executable(${name} ${source})
  libraft_program(${name})
  target_link_libraries(${name} PRIVATE ${ARG_LIBRARIES})
  if(NOT ARG_OWN_COMMAND_LINE)
    target_link_libraries(${name} PRIVATE raft_command_line fmt::fmt)
  endif()
  libraft_warnings(${name})
  if(LIBRAFT_INSTALL)
    # Those who build a single tool can install it alone.
    install(TARGETS ${name} RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT tools OPTIONAL)
  endif()
endfunction()

libraft_tool(raft_linearizability raft_linearizability.cpp LIBRARIES libraft_testkit)
libraft_tool(raft_wal raft_wal.cpp LIBRARIES libraft)
target_include_directories(raft_wal PRIVATE ${PROJECT_SOURCE_DIR}/libraft/src)
add_subdirectory(raft_sim)
if(WIN32)  # the others need processes and signals of POSIX
  return()
endif()

if(LIBRAFT_INSTALL)
  install(PROGRAMS ${PROJECT_SOURCE_DIR}/scripts/make-certificates.sh DESTINATION ${CMAKE_INSTALL_BINDIR}
    RENAME raft-make-certificates COMPONENT tools)
endif()

libraft_tool(raft_bench raft_bench/main.cpp LIBRARIES libraft)
target_sources(raft_bench PRIVATE raft_bench/cluster.cpp raft_bench/counting_files.cpp raft_bench/limits.cpp
  raft_bench/link.cpp raft_bench/load.cpp raft_bench/members.cpp raft_bench/operations.cpp raft_bench/processes.cpp
  raft_bench/sized_state.cpp raft_bench/transfer.cpp raft_bench/groups.cpp raft_bench/hosts.cpp
  raft_bench/allocations.cpp raft_bench/bare_loop.cpp)
target_include_directories(raft_bench PRIVATE ${PROJECT_SOURCE_DIR}/libraft/src)
libraft_has_small_numbers(raft_bench)
target_compile_options(raft_bench PRIVATE $<$<CONFIG:Release>:-O3>)
if(LIBRAFT_SANITIZE)
  target_compile_definitions(raft_bench PRIVATE LIBRAFT_SANITIZED)
endif()
if(LIBRAFT_TLS)
  target_sources(raft_bench PRIVATE raft_bench/certificate.cpp)
  target_link_libraries(raft_bench PRIVATE OpenSSL::Crypto)
  target_compile_definitions(raft_bench PRIVATE LIBRAFT_HAS_TLS)
endif()
if(TARGET libraft_readable)
  target_link_libraries(raft_bench PRIVATE libraft_readable)
  target_compile_definitions(raft_bench PRIVATE LIBRAFT_HAS_READABLE)
endif()
if(TARGET libraft_http)
  add_subdirectory(raftctl)
endif()
