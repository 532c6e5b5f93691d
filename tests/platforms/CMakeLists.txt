# A program without exceptions and RTTI that includes all public headers. UBSan would miss the types of its classes.
if(NOT LIBRAFT_SANITIZE AND NOT MSVC)
  file(GLOB_RECURSE headers CONFIGURE_DEPENDS RELATIVE ${PROJECT_SOURCE_DIR}/libraft/include
    ${PROJECT_SOURCE_DIR}/libraft/include/*.hpp)
  list(TRANSFORM headers REPLACE "(.+)" "#include <\\1>\n")
  list(JOIN headers "" headers)
  file(CONFIGURE OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/all_headers.cpp CONTENT "${headers}")
  add_executable(no_exceptions no_exceptions.cpp with_exceptions.cpp ${CMAKE_CURRENT_BINARY_DIR}/all_headers.cpp)
  target_link_libraries(no_exceptions PRIVATE libraft::libraft)
  target_compile_options(no_exceptions PRIVATE -fno-exceptions -fno-rtti)
  set_source_files_properties(with_exceptions.cpp PROPERTIES COMPILE_OPTIONS -fexceptions)
  if(CMAKE_CXX_FLAGS MATCHES "-fno-rtti")
    target_compile_definitions(no_exceptions PRIVATE HAS_OWN_IO_CONTEXT)
  endif()
  libraft_warnings(no_exceptions)
  add_test(NAME "no_exceptions: a program without exceptions and RTTI runs a node" COMMAND no_exceptions)
endif()

if(TARGET raft_sim AND DEFINED PACKAGE_HEADERS)  # in the builds of scripts/platforms.sh
  foreach(first IN ITEMS 1 26)
    add_test(NAME "raft_sim: 25 seeds from ${first}" COMMAND raft_sim --seeds 25 --first ${first} --jobs 1)
  endforeach()
endif()

add_test(NAME "platforms: setup.sh uses Homebrew, or names the packages"
  COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/setup_test.sh ${PROJECT_SOURCE_DIR})
