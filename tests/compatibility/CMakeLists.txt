# Builds the samples and examples of the previous release, unchanged, against an installed libraft of today, and runs
# them with the tests of that release. scripts/old-release.sh sets OLD_RELEASE and OLD_SOURCE.
cmake_minimum_required(VERSION 4.4)
project(old_programs VERSION ${OLD_RELEASE} LANGUAGES CXX)
enable_testing()

set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
find_package(libraft REQUIRED COMPONENTS admin readable testkit)
list(APPEND CMAKE_MODULE_PATH ${OLD_SOURCE}/cmake)
find_package(httplib REQUIRED)
find_package(SQLite3 REQUIRED)
include(warnings)
include(compile_time)
include(platform)
set(LIBRAFT_WERROR ON)  # a new field without a default breaks programs that use -Werror
set(LIBRAFT_BUILD_READABLE ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

file(GLOB samples ${OLD_SOURCE}/docs/samples/*.cpp)
foreach(source IN LISTS samples)
  cmake_path(GET source STEM name)
  add_executable(sample_${name} ${source})
  target_link_libraries(sample_${name} PRIVATE libraft::testkit libraft::admin libraft::readable httplib::httplib)
  libraft_warnings(sample_${name})
  add_test(NAME "${OLD_RELEASE}: sample ${name}" COMMAND sample_${name})
endforeach()
set_tests_properties("${OLD_RELEASE}: sample simulate" PROPERTIES  # this sample must find its bug
  PASS_REGULAR_EXPRESSION "repeat it with: [^\n]*sample_simulate'? --seed ")

add_subdirectory(${OLD_SOURCE}/examples examples)
# The tests look for raftctl beside the examples. With --ctest, a skipped one counts as a failure here.
find_program(RAFTCTL raftctl REQUIRED)
file(MAKE_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
file(CREATE_LINK ${RAFTCTL} ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/raftctl SYMBOLIC)
# Two tests expect a bootstrap while a first voter is down, which the changelog rules out.
add_test(NAME "${OLD_RELEASE}: examples" WORKING_DIRECTORY ${OLD_SOURCE}/tests/cluster
  COMMAND ${CMAKE_COMMAND} -E env KVSERVER=$<TARGET_FILE:kvserver>
          bash ${OLD_SOURCE}/scripts/python.sh pytest --ctest test_examples.py
          -k "not neither_loses_nor_repeats and not start_before_the_imported_one")
add_test(NAME "${OLD_RELEASE}: kvserver with json and http"
  COMMAND bash ${OLD_SOURCE}/scripts/validate.sh --binary $<TARGET_FILE:kvserver>)
add_test(NAME "${OLD_RELEASE}: kvserver with wal and tcp"
  COMMAND bash ${OLD_SOURCE}/scripts/validate.sh --binary $<TARGET_FILE:kvserver>)
set_tests_properties("${OLD_RELEASE}: kvserver with wal and tcp" PROPERTIES
  ENVIRONMENT "KV_STORAGE=wal;KV_TRANSPORT=tcp")
