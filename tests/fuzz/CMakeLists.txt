# Fuzzers. With LIBRAFT_BUILD_FUZZERS (preset `fuzz`) they use libFuzzer, and scripts/fuzz.sh runs them. In other builds they
# only run the inputs in corpus/, so that every build tests the inputs that once failed.

# libraft_fuzzer(name LIBRARIES ... [SOURCES ...]): adds the program fuzz_<name> from <name>_fuzz.cpp.
function(libraft_fuzzer name)
  cmake_parse_arguments(ARG "" "" "LIBRARIES;SOURCES" ${ARGN})
  set(program fuzz_${name})
  set(corpus ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name})
  add_executable(${program} ${name}_fuzz.cpp ${ARG_SOURCES})
  target_include_directories(${program} PRIVATE
    ${PROJECT_SOURCE_DIR}/tests ${PROJECT_SOURCE_DIR}/libraft/src ${PROJECT_SOURCE_DIR}/libraft/testkit/src)
  target_link_libraries(${program} PRIVATE ${ARG_LIBRARIES})
  set_target_properties(${program} PROPERTIES CXX_EXTENSIONS OFF)
  libraft_warnings(${program})
  if(LIBRAFT_BUILD_FUZZERS)
    target_link_options(${program} PRIVATE -fsanitize=fuzzer)
    add_test(NAME "fuzz: ${name} runs its corpus" COMMAND ${program} -runs=0 ${corpus})
  else()
    target_sources(${program} PRIVATE run_corpus.cpp)
    target_compile_options(${program} PRIVATE -O0)  # optimising takes longer than running the corpus
    libraft_link_first(${program} ${ARG_LIBRARIES})
    add_test(NAME "fuzz: ${name} runs its corpus" COMMAND ${program} ${corpus})
  endif()
  set_tests_properties("fuzz: ${name} runs its corpus" PROPERTIES LABELS fuzz)
endfunction()

set(http ${PROJECT_SOURCE_DIR}/libraft/http)
set(readable ${PROJECT_SOURCE_DIR}/libraft/readable)

# The preset `fuzz` compiles only the parts of the kvserver, the node and the simulator that the fuzzers use.
if(LIBRAFT_BUILD_FUZZERS AND TARGET kvserver_lib)
  find_package(httplib REQUIRED)
  find_package(fmt REQUIRED)
  find_package(Threads REQUIRED)
  set(kvserver ${PROJECT_SOURCE_DIR}/examples/kvserver)
  set(testkit ${PROJECT_SOURCE_DIR}/libraft/testkit/src)
  file(GLOB fuzzed CONFIGURE_DEPENDS
    ${kvserver}/kv/*.cpp ${kvserver}/api/*.cpp ${http}/src/json/*.cpp ${readable}/src/schema/*.cpp
    ${readable}/src/json_storage/*.cpp
    ${readable}/src/http_transport/message_json_*.cpp ${readable}/src/http_transport/wire_names.cpp
    ${http}/src/http/*.cpp ${http}/src/http/no_tls/*.cpp
    ${testkit}/disk/fault_*.cpp ${PROJECT_SOURCE_DIR}/libraft/src/storage/*.cpp
    ${PROJECT_SOURCE_DIR}/libraft/src/storage/segment/*.cpp
    ${PROJECT_SOURCE_DIR}/libraft/src/storage/wal/*.cpp ${PROJECT_SOURCE_DIR}/libraft/src/threads/*.cpp
    ${PROJECT_SOURCE_DIR}/libraft/admin/src/admin/labels.cpp)
  add_library(fuzzed_kvserver STATIC ${fuzzed})
  set_target_properties(fuzzed_kvserver PROPERTIES CXX_EXTENSIONS OFF)
  target_include_directories(fuzzed_kvserver PUBLIC
    ${kvserver} ${http}/include ${http}/src ${readable}/include ${readable}/src ${PROJECT_SOURCE_DIR}/libraft/admin/include
    ${PROJECT_SOURCE_DIR}/libraft/admin/src ${PROJECT_SOURCE_DIR}/libraft/src ${testkit}
    ${PROJECT_SOURCE_DIR}/libraft/testkit/include)
  target_link_libraries(fuzzed_kvserver
    PUBLIC libraft_core Asio::Asio libraft_rapidjson httplib::httplib fmt::fmt Threads::Threads libraft_xxhash)
  set(kvserver_parts fuzzed_kvserver)
  file(GLOB_RECURSE simulated CONFIGURE_DEPENDS
    ${PROJECT_SOURCE_DIR}/libraft/src/protocol/*.cpp ${PROJECT_SOURCE_DIR}/libraft/src/node/*.cpp
    ${testkit}/simulation/*.cpp ${testkit}/checks/*.cpp
    ${testkit}/specification/*.cpp ${testkit}/run/random.cpp)
  add_library(fuzzed_simulation STATIC ${simulated})
  set_target_properties(fuzzed_simulation PROPERTIES CXX_EXTENSIONS OFF)
  target_link_libraries(fuzzed_simulation PUBLIC fuzzed_kvserver)
  set(simulation_parts fuzzed_simulation)
elseif(TARGET kvserver_lib)
  set(kvserver_parts kvserver_lib libraft_testkit)
  set(simulation_parts ${kvserver_parts})
endif()

if(LIBRAFT_BUILD_FUZZERS)
  file(GLOB storage CONFIGURE_DEPENDS
    ${PROJECT_SOURCE_DIR}/libraft/src/storage/wal/*.cpp ${PROJECT_SOURCE_DIR}/libraft/src/storage/segment/*.cpp
    ${PROJECT_SOURCE_DIR}/libraft/src/storage/posix_file_system.cpp
    ${PROJECT_SOURCE_DIR}/libraft/testkit/src/disk/*.cpp
    ${PROJECT_SOURCE_DIR}/libraft/testkit/src/conformance/storage_model.cpp)
  add_library(fuzzed_storage STATIC ${storage})
  set_target_properties(fuzzed_storage PROPERTIES CXX_EXTENSIONS OFF)
  target_include_directories(fuzzed_storage PUBLIC ${PROJECT_SOURCE_DIR}/libraft/src
    ${PROJECT_SOURCE_DIR}/libraft/testkit/src ${PROJECT_SOURCE_DIR}/libraft/testkit/include)
  target_link_libraries(fuzzed_storage PUBLIC libraft_core fmt::fmt)
else()
  add_library(fuzzed_storage INTERFACE)
  target_link_libraries(fuzzed_storage INTERFACE libraft_testkit)
endif()

libraft_fuzzer(codec LIBRARIES libraft_core)
libraft_fuzzer(wal_storage LIBRARIES fuzzed_storage)
libraft_fuzzer(schedule LIBRARIES core_cluster)
libraft_fuzzer(tcp_frame LIBRARIES libraft_core libraft_xxhash fmt::fmt
  SOURCES ${PROJECT_SOURCE_DIR}/libraft/src/transport/tcp/frame.cpp
    ${PROJECT_SOURCE_DIR}/libraft/src/transport/tcp/buffer_pool.cpp)
if(kvserver_parts)
  libraft_fuzzer(message_json LIBRARIES ${kvserver_parts})
  libraft_fuzzer(json_storage LIBRARIES ${kvserver_parts})
  libraft_fuzzer(client_api LIBRARIES ${kvserver_parts})
  set(raft_sim ${PROJECT_SOURCE_DIR}/libraft/tools/raft_sim)
  libraft_fuzzer(simulation LIBRARIES ${simulation_parts} SOURCES ${raft_sim}/map_service.cpp)
  target_include_directories(fuzz_simulation PRIVATE ${raft_sim})
  foreach(name IN ITEMS message_json json_storage client_api)
    target_include_directories(fuzz_${name} PRIVATE ${http}/src ${readable}/src)
  endforeach()
endif()
