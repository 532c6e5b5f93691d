# Tests with real kvserver processes, written with pytest. ctest collects them each time it starts, so a new test needs
# no new build.
if(NOT TARGET kvserver)
  return()
endif()

find_program(BASH_PROGRAM bash REQUIRED)
file(GENERATE OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/discover.cmake CONTENT "
set(pytest [==[${BASH_PROGRAM}]==] [==[${PROJECT_SOURCE_DIR}/scripts/python.sh]==] pytest)
set(folder [==[${CMAKE_CURRENT_SOURCE_DIR}]==])
set(kvserver [==[$<TARGET_FILE:kvserver>]==])
set(list_file [==[${CMAKE_CURRENT_BINARY_DIR}/tests.cmake]==])
include([==[${CMAKE_CURRENT_SOURCE_DIR}/discover.cmake]==])
")
set_property(DIRECTORY APPEND PROPERTY TEST_INCLUDE_FILES ${CMAKE_CURRENT_BINARY_DIR}/discover.cmake)
