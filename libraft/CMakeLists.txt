# The library consists of two parts:
#   libraft_core  the protocol and the message codec, without dependencies
#   libraft       the node, which needs Asio, and the storages and transports
libraft_find_xxhash()

# libraft_sources(variable folder...): sets the variable to all sources in these folders of src.
function(libraft_sources variable)
  set(sources)
  foreach(dir IN LISTS ARGN)
    file(GLOB found CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/src/${dir}/*.cpp)
    list(APPEND sources ${found})
  endforeach()
  set(${variable} ${sources} PARENT_SCOPE)
endfunction()

# libraft_compiled(target): sets the compile options that all libraries share.
function(libraft_compiled name)
  set_target_properties(${name} PROPERTIES POSITION_INDEPENDENT_CODE ON)
  if(NOT (BUILD_SHARED_LIBS AND LIBRAFT_BUILD_TESTS))  # the tests use internal functions
    set_target_properties(${name} PROPERTIES CXX_VISIBILITY_PRESET hidden VISIBILITY_INLINES_HIDDEN ON)
  endif()
  # Without this option, g++ never inlines an exported function, because a program could replace it.
  target_compile_options(${name} PRIVATE $<$<CXX_COMPILER_ID:GNU>:-fno-semantic-interposition>)
  target_compile_features(${name} PUBLIC cxx_std_23)
  target_include_directories(${name}
    PUBLIC $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include> $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>
    PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/src ${PROJECT_SOURCE_DIR}/libraft/src)
  target_link_libraries(${name} PRIVATE $<BUILD_INTERFACE:libraft_xxhash>)
  libraft_warnings(${name})
  if(NOT name STREQUAL libraft_core)
    libraft_needs_exceptions(${name})
  endif()
  if(WIN32 AND BUILD_SHARED_LIBS)
    target_compile_definitions(${name} PRIVATE LIBRAFT_BUILDS_DLL)
  endif()
endfunction()

# libraft_library(target OUTPUT_NAME file EXPORT_NAME name DIRS folder...): adds a library from these folders of src.
function(libraft_library name)
  cmake_parse_arguments(ARG "" "OUTPUT_NAME;EXPORT_NAME" "DIRS" ${ARGN})
  libraft_sources(sources ${ARG_DIRS})
  add_library(${name} ${sources})
  add_library(libraft::${ARG_EXPORT_NAME} ALIAS ${name})
  set_target_properties(${name} PROPERTIES
    OUTPUT_NAME ${ARG_OUTPUT_NAME} EXPORT_NAME ${ARG_EXPORT_NAME}
    VERSION ${PROJECT_VERSION} SOVERSION ${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR}
    DEFINE_SYMBOL "" INSTALL_RPATH ${LIBRAFT_ORIGIN})
  set_property(TARGET ${name} APPEND PROPERTY INSTALL_RPATH ${LIBRAFT_RUNTIME})
  if(CMAKE_SYSTEM_NAME STREQUAL "Linux" AND NOT LIBRAFT_SANITIZE)  # reports a missing LIBRAFT_EXPORT
    target_link_options(${name} PRIVATE $<$<STREQUAL:$<TARGET_PROPERTY:${name},TYPE>,SHARED_LIBRARY>:-Wl,--no-undefined>)
  endif()
  libraft_compiled(${name})
endfunction()

libraft_library(libraft_core OUTPUT_NAME raft-cpp-core EXPORT_NAME core DIRS base base/api codec core)
if(LIBRAFT_BUILD_FUZZERS)  # clang needs longer to optimise the instrumented core than to build all the rest
  target_compile_options(libraft_core PRIVATE -O0)
endif()
# One file uses AVX2, and runs only on processors that have it.
if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64" AND CMAKE_SYSTEM_NAME STREQUAL "Linux")
  target_sources(libraft_core PRIVATE src/base/avx2/digest_avx2.cpp)
  set_source_files_properties(src/base/avx2/digest_avx2.cpp PROPERTIES
    COMPILE_OPTIONS -mavx2 SKIP_PRECOMPILE_HEADERS ON SKIP_UNITY_BUILD_INCLUSION ON)
  if(LIBRAFT_SANITIZE)  # unoptimised checksums would take most of the time of many tests
    set_property(SOURCE src/base/avx2/digest_avx2.cpp APPEND PROPERTY COMPILE_OPTIONS -O2)
  endif()
  target_compile_definitions(libraft_core PRIVATE LIBRAFT_HAS_AVX2_DIGEST)
endif()

if(LIBRAFT_CORE_ONLY)
  include(${PROJECT_SOURCE_DIR}/cmake/install.cmake)
  return()
endif()

if(TARGET OpenSSL::SSL)
  option(LIBRAFT_TLS "Build TLS for tcp_transport (needs OpenSSL)" ON)
else()
  option(LIBRAFT_TLS "Build TLS for tcp_transport (needs OpenSSL)" OFF)
endif()
if(LIBRAFT_TLS AND NOT TARGET OpenSSL::SSL)
  message(FATAL_ERROR "LIBRAFT_TLS needs OpenSSL. Install it (Debian: libssl-dev), or set LIBRAFT_TLS=OFF.")
endif()

if(LIBRAFT_TLS)
  set(tls tls/openssl transport/tcp/tls)
else()
  set(tls tls/none transport/tcp/no_tls)
endif()
libraft_library(libraft OUTPUT_NAME raft-cpp EXPORT_NAME libraft
  DIRS protocol protocol/agreement protocol/recovery protocol/sessions
       node node/apply node/budget node/space node/calls node/client node/feed node/health node/lanes node/life node/log
       node/recovery node/snapshot node/state ${LIBRAFT_PLATFORM_DIRS} task routing placement placement/map placement/operations
       placement/planner host host/cluster host/data host/threads
       runtime setup
       storage storage/segment storage/shared storage/wal threads tls transport transport/tcp transport/tcp/shared ${tls})
target_link_libraries(libraft PUBLIC libraft_core Asio::Asio Threads::Threads PRIVATE fmt::fmt)
if(Asio_VERSION_NUMBER)
  configure_file(${PROJECT_SOURCE_DIR}/cmake/asio_version.hpp.in generated/libraft/detail/asio_version.hpp @ONLY)
  target_include_directories(libraft PUBLIC $<BUILD_INTERFACE:${CMAKE_CURRENT_BINARY_DIR}/generated>)
endif()
if(LIBRAFT_TLS)
  target_link_libraries(libraft PRIVATE OpenSSL::SSL)
endif()

libraft_join(libraft node protocol)
libraft_join(libraft host placement routing task)
libraft_join(libraft storage)
libraft_join(libraft runtime host/threads platform setup threads tls transport)
libraft_precompile(libraft <algorithm> <functional> <map> <vector> <libraft/raft_node.hpp> <fmt/format.h>)

if(LIBRAFT_BUILD_HTTP OR LIBRAFT_BUILD_READABLE)
  add_subdirectory(http)
  add_subdirectory(admin)
endif()
if(LIBRAFT_BUILD_READABLE)
  add_subdirectory(readable)
endif()
if(LIBRAFT_BUILD_TESTKIT)
  add_subdirectory(testkit)
endif()

include(${PROJECT_SOURCE_DIR}/cmake/install.cmake)
