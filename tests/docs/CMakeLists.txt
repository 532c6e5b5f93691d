# Tests of the documents. Each sample program is compiled and run, and the documents must show its current code.
include(samples.cmake)

if(TARGET libraft_readable)
  # This code is only compiled, because it uses classes that only users have.
  add_library(header_samples OBJECT header_samples.cpp)
  target_link_libraries(header_samples PRIVATE libraft::testkit libraft::admin libraft::readable)
  target_include_directories(header_samples PRIVATE ${PROJECT_SOURCE_DIR}/tests)
  libraft_test_options(header_samples)
endif()

# A program of its own, because the precompiled header of the tests includes fmt before libraft.
add_executable(format_alone format_alone.cpp)
target_link_libraries(format_alone PRIVATE libraft::libraft fmt::fmt)
target_compile_options(format_alone PRIVATE -O0)
libraft_warnings(format_alone)
libraft_sample_test("docs: fmt prints the types of libraft also if it is included last" format_alone)

function(libraft_docs_test name script)
  add_test(NAME "docs: ${name}" COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${PROJECT_SOURCE_DIR})
  set_tests_properties("docs: ${name}" PROPERTIES LABELS docs TIMEOUT 120)
endfunction()

libraft_docs_test("samples are compiled code" samples.sh)
libraft_docs_test("links and paths exist" links.sh)
libraft_docs_test("the README and the site list each page" contents.sh)
libraft_docs_test("commands name existing scripts, programs and options" commands.sh)
libraft_docs_test("errors.md lists each errc and its conditions" errors.sh)
libraft_docs_test("the reference and formats.md list the error codes of the kvserver" kvserver_words.sh)
libraft_docs_test("checks.md explains each rule" rules.sh)
