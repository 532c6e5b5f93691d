# A folder of tests is usually a program, and each test case is a test of ctest.
find_package(Catch2 REQUIRED)
find_package(fmt REQUIRED)
include(Catch)
libraft_optimize(1)

# Catch2 version 2 needs an option so that a test fails if its name is not found.
set(catch_arguments)
if(Catch2_VERSION VERSION_LESS 3)
  set(catch_arguments EXTRA_ARGS --warn NoTests)
endif()

# libraft_test_options(target): sets the compile options of all test programs.
function(libraft_test_options name)
  target_include_directories(${name} PRIVATE
    ${CMAKE_CURRENT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/libraft/src ${PROJECT_SOURCE_DIR}/libraft/testkit/src)
  target_link_libraries(${name} PRIVATE libraft_xxhash fmt::fmt Catch2::Catch2WithMain
                                        Asio::Asio)  # whose macros must match the precompiled header
  libraft_warnings(${name})
  libraft_has_small_numbers(${name})
  target_compile_options(${name} PRIVATE $<$<CXX_COMPILER_ID:Clang>:-Wno-c2y-extensions>)  # Catch2 2 uses __COUNTER__
  if(NOT MSVC)
    target_compile_options(${name} PRIVATE $<$<CONFIG:Release>:-Og>)  # more would only make the build slower
  endif()
  if(LIBRAFT_SANITIZE OR DEFINED PACKAGE_HEADERS)  # which scripts/platforms.sh sets
    target_compile_options(${name} PRIVATE -O0)  # halves the time to compile a test; the library stays optimised
  endif()
endfunction()

# libraft_link_first(program library...): with sanitizers, links the libraries before an unoptimised program that uses them.
# The linker keeps the first copy of each template, so the libraries would otherwise run with the program's slow copies.
function(libraft_link_first name)
  if(NOT LIBRAFT_SANITIZE OR BUILD_SHARED_LIBS OR NOT CMAKE_SYSTEM_NAME STREQUAL "Linux")
    return()
  endif()
  set(archives $<TARGET_FILE:libraft_core>)
  if(";${ARGN};" MATCHES ";libraft(_suites|_readable|_testkit)?;")
    list(APPEND archives $<TARGET_FILE:libraft>)
  endif()
  foreach(library IN ITEMS libraft_readable libraft_testkit)
    if(library IN_LIST ARGN)
      list(APPEND archives $<TARGET_FILE:${library}>)
    endif()
  endforeach()
  target_link_options(${name} PRIVATE LINKER:--whole-archive ${archives} LINKER:--no-whole-archive)
endfunction()

# Most of the time to compile a test goes into Catch2, so all programs share one precompiled header with it.
file(CONFIGURE OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/precompiled.cpp CONTENT "")
add_library(test_headers OBJECT ${CMAKE_CURRENT_BINARY_DIR}/precompiled.cpp)
target_link_libraries(test_headers PRIVATE libraft_core)
libraft_test_options(test_headers)
target_precompile_headers(test_headers PRIVATE <support/catch.hpp>)
libraft_precompile(test_headers <algorithm> <filesystem> <future> <map> <fmt/format.h> <libraft/core.hpp>
                   <libraft/raft_node.hpp> <libraft/storage.hpp>)

# libraft_test(name DIR folder... [LABELS ...] [LIBRARIES ...] [SOURCES ...]): adds a program with all their tests.
function(libraft_test name)
  cmake_parse_arguments(ARG "" "" "DIR;LABELS;LIBRARIES;SOURCES" ${ARGN})
  list(TRANSFORM ARG_DIR APPEND /*.cpp)
  file(GLOB sources CONFIGURE_DEPENDS ${ARG_DIR})
  if(WIN32)  # leaves out the tests of POSIX calls, and those of the HTTP transport, whose client makes such calls
    list(FILTER sources EXCLUDE REGEX "/(posix|http_transport|peer)_[a-z_]*[.]cpp$")
  endif()
  if(NOT sources)
    return()
  endif()
  add_executable(${name} ${sources} ${ARG_SOURCES})
  target_link_libraries(${name} PRIVATE ${ARG_LIBRARIES})
  libraft_test_options(${name})
  libraft_program(${name})
  libraft_link_first(${name} ${ARG_LIBRARIES})
  target_precompile_headers(${name} REUSE_FROM test_headers)
  # The inner quotes keep the space at the end of the prefix.
  catch_discover_tests(${name} ${catch_arguments} TEST_PREFIX "'${name}: '" PROPERTIES LABELS "${ARG_LABELS}"
    SKIP_REGULAR_EXPRESSION "^skipped:" ENVIRONMENT "LIBRAFT_SOURCE=${PROJECT_SOURCE_DIR}")
endfunction()

# The hash of a core, which the explorer and the tests of the core use.
add_library(protocol_digest STATIC support/protocol_digest.cpp)
target_include_directories(protocol_digest PRIVATE ${CMAKE_CURRENT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/libraft/src)
target_link_libraries(protocol_digest PUBLIC libraft_core)
libraft_warnings(protocol_digest)
libraft_has_small_numbers(protocol_digest)

# A cluster of cores without nodes, which several tests and a fuzzer use.
add_library(core_cluster STATIC
  support/core_cluster.cpp support/core_cluster_checks.cpp support/core_cluster_losses.cpp support/core_disk.cpp)
target_include_directories(core_cluster PRIVATE
  ${CMAKE_CURRENT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/libraft/src ${PROJECT_SOURCE_DIR}/libraft/testkit/src)
target_link_libraries(core_cluster PUBLIC libraft_core)
libraft_warnings(core_cluster)
libraft_has_small_numbers(core_cluster)

libraft_test(unit_core DIR unit/core LABELS unit LIBRARIES libraft_core)
libraft_test(unit_codec DIR unit/codec LABELS unit LIBRARIES libraft_core)
libraft_test(unit_base DIR unit/base LABELS unit LIBRARIES libraft)
libraft_test(unit_node DIR unit/node LABELS unit LIBRARIES libraft_suites)
libraft_test(unit_runtime DIR unit/runtime LABELS unit LIBRARIES libraft_suites)
# One program, because each would instantiate the same templates of Asio.
libraft_test(unit_hosts DIR unit/host unit/placement unit/routing LABELS unit LIBRARIES libraft_suites)
libraft_test(calls DIR calls LABELS calls LIBRARIES libraft)
libraft_test(unit_storage DIR unit/storage LABELS unit LIBRARIES libraft_suites)
libraft_test(unit_transport DIR unit/transport LABELS unit LIBRARIES libraft_suites)
libraft_test(unit_testkit DIR unit/testkit LABELS unit LIBRARIES libraft_testkit)
add_subdirectory(explorer)
libraft_test(unit_explorer DIR unit/explorer LABELS unit LIBRARIES explorer libraft_testkit)
libraft_test(unit_specification DIR unit/testkit/specification LABELS unit LIBRARIES libraft_testkit)
# These files define the same names as others, so they cannot be part of a unity build.
set_source_files_properties(unit/testkit/linearizability_test.cpp unit/testkit/plain_log_storage.cpp
                            unit/readable/peer_queue_test.cpp unit/readable/peer_sender_test.cpp
                            PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
libraft_test(paper DIR paper LABELS paper LIBRARIES libraft_core)
add_subdirectory(scenario)
libraft_test(scenario DIR scenario LABELS scenario LIBRARIES libraft_core
             SOURCES ${CMAKE_CURRENT_BINARY_DIR}/scenario/scenario_cases.cpp)
foreach(program IN ITEMS unit_core unit_specification paper scenario)
  target_link_libraries(${program} PRIVATE core_cluster protocol_digest)
endforeach()
libraft_test(conformance DIR conformance LABELS conformance LIBRARIES libraft_suites)
libraft_test(simulation DIR simulation LABELS simulation LIBRARIES libraft_testkit
  SOURCES unit/testkit/whole_file_storage.cpp)
if(TARGET libraft_http AND LIBRAFT_TLS)
  libraft_test(unit_http DIR unit/http LABELS unit LIBRARIES libraft_http OpenSSL::SSL)
  target_include_directories(unit_http PRIVATE ${PROJECT_SOURCE_DIR}/libraft/http/src)
  add_executable(http_echo support/http_echo.cpp)
  target_link_libraries(http_echo PRIVATE libraft_http)
  libraft_warnings(http_echo)
endif()
if(TARGET libraft_readable)
  libraft_test(unit_readable DIR unit/readable LABELS unit LIBRARIES libraft_readable libraft_testkit)
  target_include_directories(unit_readable PRIVATE
    ${PROJECT_SOURCE_DIR}/libraft/readable/src ${PROJECT_SOURCE_DIR}/libraft/http/src)
endif()
if(TARGET libraft_admin)
  libraft_test(unit_admin DIR unit/admin LABELS unit LIBRARIES libraft_admin libraft_suites)
  target_include_directories(unit_admin PRIVATE ${PROJECT_SOURCE_DIR}/libraft/admin/src)
  target_compile_definitions(unit_admin PRIVATE LIBRAFT_PROJECT_DIR="${PROJECT_SOURCE_DIR}")
endif()
if(TARGET kvserver_lib)
  libraft_test(unit_kvserver DIR unit/kvserver LABELS unit LIBRARIES kvserver_lib libraft_suites)
endif()
if(TARGET replicated_sqlite)
  find_package(SQLite3 REQUIRED)
  libraft_test(unit_sqlite DIR unit/sqlite LABELS unit LIBRARIES libraft SQLite3::SQLite3)
  target_include_directories(unit_sqlite PRIVATE ${PROJECT_SOURCE_DIR}/examples/replicated_sqlite)
endif()
if(TARGET raftctl_lib)
  libraft_test(unit_raftctl DIR unit/raftctl LABELS unit LIBRARIES raftctl_lib libraft_admin)
endif()
add_subdirectory(platforms)
if(CMAKE_CROSSCOMPILING)  # the other tests start programs themselves
  return()
endif()
foreach(part IN ITEMS fuzz cluster install house docs rocksdb)
  add_subdirectory(${part})
endforeach()
