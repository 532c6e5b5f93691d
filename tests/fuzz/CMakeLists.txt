# Fuzzers. With LIBRAFT_BUILD_FUZZERS (preset `fuzz`) they use libFuzzer, and scripts/fuzz.sh runs them. In other builds they
# only run the inputs in corpus/, which once failed.

# libraft_fuzzer(name [PARSER] LIBRARIES ... [SOURCES ...]): adds the program fuzz_<name> from <name>_fuzz.cpp. A release
# build leaves out a PARSER, whose inputs the gate runs with AddressSanitizer.
function(libraft_fuzzer name)
  cmake_parse_arguments(ARG "PARSER" "" "LIBRARIES;SOURCES" ${ARGN})
  set(program fuzz_${name})
  set(corpus ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name})
  add_executable(${program} ${name}_fuzz.cpp ${ARG_SOURCES})
  target_include_directories(${program} PRIVATE
    ${PROJECT_SOURCE_DIR}/tests ${PROJECT_SOURCE_DIR}/libraft/src ${PROJECT_SOURCE_DIR}/libraft/testkit/src)
  target_link_libraries(${program} PRIVATE ${ARG_LIBRARIES})
  libraft_warnings(${program})
  if(ARG_PARSER AND CMAKE_BUILD_TYPE STREQUAL "Release" AND NOT LIBRAFT_SANITIZE)
    set_target_properties(${program} PROPERTIES EXCLUDE_FROM_ALL ON)
    return()
  elseif(LIBRAFT_BUILD_FUZZERS)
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

libraft_fuzzer(codec PARSER LIBRARIES libraft_core)
libraft_fuzzer(wal_storage PARSER LIBRARIES libraft_suites)
libraft_fuzzer(schedule LIBRARIES core_cluster)
libraft_fuzzer(tcp_frame PARSER LIBRARIES libraft_core libraft_xxhash fmt::fmt
  SOURCES ${PROJECT_SOURCE_DIR}/libraft/src/transport/tcp/frame.cpp
    ${PROJECT_SOURCE_DIR}/libraft/src/transport/tcp/buffer_pool.cpp)
if(TARGET kvserver_lib)
  libraft_fuzzer(message_json PARSER LIBRARIES kvserver_lib libraft_suites)
  libraft_fuzzer(json_storage LIBRARIES kvserver_lib libraft_suites)
  libraft_fuzzer(client_api PARSER LIBRARIES kvserver_lib libraft_suites)
  set(raft_sim ${PROJECT_SOURCE_DIR}/libraft/tools/raft_sim)
  libraft_fuzzer(simulation LIBRARIES kvserver_lib libraft_testkit SOURCES ${raft_sim}/map_service.cpp)
  target_include_directories(fuzz_simulation PRIVATE ${raft_sim})
  foreach(name IN ITEMS message_json json_storage client_api)
    target_include_directories(fuzz_${name} PRIVATE ${http}/src ${readable}/src)
  endforeach()
endif()
