# Builds the samples and examples of release 0.1.0, unchanged, against an installed libraft of today, and runs them with
# the tests of that release. scripts/old-release.sh sets OLD_SOURCE.
cmake_minimum_required(VERSION 3.22)
project(old_programs VERSION 0.1.0 LANGUAGES CXX)
enable_testing()

find_package(libraft REQUIRED COMPONENTS admin testkit)
list(APPEND CMAKE_MODULE_PATH ${OLD_SOURCE}/cmake)
find_package(httplib REQUIRED)
find_package(SQLite3 REQUIRED)
include(warnings)
include(compile_time)
set(LIBRAFT_WERROR ON)  # a new enumerator or a new field without a default breaks programs that use -Werror
set(LIBRAFT_BUILD_READABLE ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

file(GLOB samples ${OLD_SOURCE}/docs/samples/*.cpp)
foreach(source IN LISTS samples)
  get_filename_component(name ${source} NAME_WE)
  add_executable(sample_${name} ${source})
  target_link_libraries(sample_${name} PRIVATE libraft::testkit libraft::admin httplib::httplib)
  libraft_warnings(sample_${name})
  add_test(NAME "0.1.0: sample ${name}" COMMAND sample_${name})
endforeach()

add_subdirectory(${OLD_SOURCE}/examples examples)
set(tests ${OLD_SOURCE}/tests/process)
add_test(NAME "0.1.0: counter" COMMAND bash ${tests}/counter_test.sh $<TARGET_FILE:counter>)
add_test(NAME "0.1.0: lock service and replicated SQLite"
  COMMAND bash ${tests}/examples_test.sh $<TARGET_FILE:lock_service> $<TARGET_FILE:replicated_sqlite>)
add_test(NAME "0.1.0: kvserver with json and http"
  COMMAND bash ${OLD_SOURCE}/scripts/validate.sh --binary $<TARGET_FILE:kvserver>)
add_test(NAME "0.1.0: kvserver with wal and tcp"
  COMMAND bash ${OLD_SOURCE}/scripts/validate.sh --binary $<TARGET_FILE:kvserver>)
set_tests_properties("0.1.0: kvserver with wal and tcp" PROPERTIES ENVIRONMENT "KV_STORAGE=wal;KV_TRANSPORT=tcp")
