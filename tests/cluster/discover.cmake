# ctest runs this script to declare one test for each test of pytest. CMakeLists.txt sets the variables.
execute_process(COMMAND ${pytest} --collect-only ${selection} "--ctest-list=${list_file}"
  WORKING_DIRECTORY "${folder}" RESULT_VARIABLE status OUTPUT_QUIET ERROR_QUIET)
if(status EQUAL 0)
  include("${list_file}")
else()
  # If pytest is missing or a test file is broken, these tests fail with the reason. The tests never vanish silently.
  foreach(label IN ITEMS cluster unit)
    set(name "${label}: pytest collects the tests")
    add_test("${name}" ${pytest} --collect-only "--ctest-list=${list_file}")
    set_tests_properties("${name}" PROPERTIES LABELS ${label} WORKING_DIRECTORY "${folder}")
  endforeach()
endif()
