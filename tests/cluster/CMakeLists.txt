# Tests with real processes, written with pytest. ctest collects them each time it starts, so a new test needs no new
# build.
add_executable(storage_crash storage_crash.cpp)
target_include_directories(storage_crash PRIVATE ${PROJECT_SOURCE_DIR}/libraft/src ${PROJECT_SOURCE_DIR}/libraft/testkit/src)
target_link_libraries(storage_crash PRIVATE libraft_testkit)
libraft_warnings(storage_crash)

set(programs journal_node ordered_node scrubbing_node)
if(TARGET sharded)
  list(APPEND programs holding_sharded)
endif()
foreach(program IN LISTS programs)
  add_executable(${program} ${program}.cpp)
  target_link_libraries(${program} PRIVATE libraft::libraft)
  libraft_warnings(${program})
  target_compile_options(${program} PRIVATE -O0)  # the library does the work
endforeach()
if(TARGET holding_sharded)
  target_link_libraries(holding_sharded PRIVATE libraft::admin)
endif()

if(TARGET kvserver)
  set(kvserver $<TARGET_FILE:kvserver>)
  set(selection "")
else()
  message(STATUS "LIBRAFT_BUILD_EXAMPLES is off, so the tests of the kvserver are left out")
  set(kvserver $<TARGET_FILE_DIR:storage_crash>/kvserver)  # the other tests use only its folder
  set(selection "-m label")
endif()

find_program(BASH_PROGRAM bash REQUIRED)
file(GENERATE OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/discover.cmake CONTENT "
set(pytest [==[${BASH_PROGRAM}]==] [==[${PROJECT_SOURCE_DIR}/scripts/python.sh]==] pytest)
set(selection ${selection})
set(folder [==[${CMAKE_CURRENT_SOURCE_DIR}]==])
set(kvserver [==[${kvserver}]==])
set(list_file [==[${CMAKE_CURRENT_BINARY_DIR}/tests.cmake]==])
include([==[${CMAKE_CURRENT_SOURCE_DIR}/discover.cmake]==])
")
set_property(DIRECTORY APPEND PROPERTY TEST_INCLUDE_FILES ${CMAKE_CURRENT_BINARY_DIR}/discover.cmake)
