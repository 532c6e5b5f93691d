# Tests of the documents. Each sample program is compiled and run, and the documents must show its current code.
file(GLOB sources CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/docs/samples/*.cpp)
foreach(source IN LISTS sources)
  get_filename_component(name ${source} NAME_WE)
  set(libraries libraft::testkit)
  if(name MATCHES "^(admin_pages|readable)$")
    if(NOT TARGET libraft_readable)
      continue()
    endif()
    list(APPEND libraries libraft::admin libraft::readable httplib::httplib)
  endif()
  add_executable(sample_${name} ${source})
  target_link_libraries(sample_${name} PRIVATE ${libraries})
  set_target_properties(sample_${name} PROPERTIES CXX_EXTENSIONS OFF)
  libraft_warnings(sample_${name})
  if(NOT name MATCHES "^(adapters|simulate)$")  # the others mostly wait, so optimising only slows the build
    target_compile_options(sample_${name} PRIVATE -O0)
  endif()
  add_test(NAME "docs: ${name} runs" COMMAND sample_${name})
  set_tests_properties("docs: ${name} runs" PROPERTIES LABELS docs TIMEOUT 600)  # slow with a sanitizer
endforeach()
set_tests_properties("docs: simulate runs" PROPERTIES  # this sample must find its bug
  PASS_REGULAR_EXPRESSION "repeat it with: [^\n]*sample_simulate'? --seed 1 ")

if(TARGET libraft_readable)
  # This code is only compiled, because it uses classes that only users have.
  add_library(header_samples OBJECT header_samples.cpp)
  target_link_libraries(header_samples PRIVATE libraft::testkit libraft::admin)
  target_include_directories(header_samples PRIVATE ${PROJECT_SOURCE_DIR}/tests)
  libraft_test_options(header_samples)
endif()

function(libraft_docs_test name script)
  add_test(NAME "docs: ${name}" COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${PROJECT_SOURCE_DIR})
  set_tests_properties("docs: ${name}" PROPERTIES LABELS docs TIMEOUT 120)
endfunction()

libraft_docs_test("samples are compiled code" samples.sh)
libraft_docs_test("links and paths exist" links.sh)
libraft_docs_test("the README and the site list each page" contents.sh)
libraft_docs_test("commands name existing scripts, programs and options" commands.sh)
libraft_docs_test("errors.md lists each errc and its conditions" errors.sh)
libraft_docs_test("kvserver.md and formats.md list the error codes of the kvserver" kvserver_words.sh)
libraft_docs_test("checks.md explains each rule" rules.sh)
