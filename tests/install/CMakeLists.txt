# Tests of installing and using libraft, with static and with shared libraries: by find_package after the installed files
# were moved, by pkg-config, and by add_subdirectory. One kind of libraries comes from this build. The project that uses
# add_subdirectory builds the other kind.
if(LIBRAFT_SANITIZE)
  return()
endif()
find_program(PKG_CONFIG_PROGRAM pkg-config)
string(STRIP "${CMAKE_CXX_COMPILER} ${CMAKE_CXX_COMPILER_ARG1}" compiler)

if(BUILD_SHARED_LIBS)
  set(this_kind shared)
  set(other_kind static)
  set(other_shared OFF)
else()
  set(this_kind static)
  set(other_kind shared)
  set(other_shared ON)
endif()

# install_test(name arguments... [SETUP fixture] [REQUIRED fixture])
function(install_test name)
  cmake_parse_arguments(ARG "" "SETUP;REQUIRED" "" ${ARGN})
  add_test(NAME "install: ${name}" COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/install_test.sh ${ARG_UNPARSED_ARGUMENTS})
  set_tests_properties("install: ${name}" PROPERTIES
    LABELS install TIMEOUT 1200
    ENVIRONMENT "SOURCE=${PROJECT_SOURCE_DIR};WORK=${CMAKE_CURRENT_BINARY_DIR};CXX=${compiler};CMAKE=${CMAKE_COMMAND};GENERATOR=${CMAKE_GENERATOR}")
  if(LIBRAFT_RUNTIME)  # as a user of such a compiler does
    set_property(TEST "install: ${name}" APPEND PROPERTY ENVIRONMENT "LDFLAGS=-Wl,-rpath,${LIBRAFT_RUNTIME}")
  endif()
  if(ARG_SETUP)
    set_tests_properties("install: ${name}" PROPERTIES FIXTURES_SETUP ${ARG_SETUP})
  endif()
  if(ARG_REQUIRED)
    set_tests_properties("install: ${name}" PROPERTIES FIXTURES_REQUIRED ${ARG_REQUIRED})
  endif()
endfunction()

install_test("add_subdirectory builds only the library by default" configure ${CMAKE_CURRENT_BINARY_DIR}/only_library)
install_test("add_subdirectory changes no global state" parent ${CMAKE_CURRENT_BINARY_DIR}/parent_build)
# Static and shared libraries consist of the same objects. With the settings of this build, the second build reuses them.
set(same_settings -DREUSE_OBJECTS_OF=${PROJECT_BINARY_DIR})
foreach(setting IN ITEMS CMAKE_BUILD_TYPE CMAKE_CXX_FLAGS LIBRAFT_UNITY_BUILD LIBRAFT_PRECOMPILE_HEADERS LIBRAFT_WERROR)
  if(DEFINED ${setting})
    list(APPEND same_settings "-D${setting}=${${setting}}")
  endif()
endforeach()
install_test("add_subdirectory (${other_kind})" subdirectory ${CMAKE_CURRENT_BINARY_DIR}/folder
             -DLIBRAFT_BUILD_READABLE=ON -DLIBRAFT_BUILD_TESTKIT=ON -DBUILD_SHARED_LIBS=${other_shared} ${same_settings}
             SETUP libraft_folder)
install_test("moved files (${this_kind})" prefix ${this_kind} ${CMAKE_BINARY_DIR} SETUP libraft_prefix_${this_kind})
set(tools)
foreach(tool IN ITEMS raft_bench raft_linearizability raft_sim raft_wal raftctl)
  if(TARGET ${tool})
    list(APPEND tools ${tool})
  endif()
endforeach()
if(tools)
  install_test("tools (${this_kind})" tools ${this_kind} ${tools} raft-make-certificates
               REQUIRED libraft_prefix_${this_kind})
endif()
install_test("moved files (${other_kind})" prefix ${other_kind} ${CMAKE_CURRENT_BINARY_DIR}/folder
             SETUP libraft_prefix_${other_kind} REQUIRED libraft_folder)
install_test("another version of Asio is a compile error" other_asio ${this_kind} REQUIRED libraft_prefix_${this_kind})
install_test("the core needs neither Asio nor fmt" core ${this_kind} ${same_settings} REQUIRED libraft_prefix_${this_kind})
install_test("Asio is found through a package without a version" asio_package)
foreach(kind IN ITEMS static shared)
  install_test("find_package (${kind})" package ${kind} REQUIRED libraft_prefix_${kind})
  if(PKG_CONFIG_PROGRAM)
    install_test("pkg-config (${kind})" pkg_config ${kind} REQUIRED libraft_prefix_${kind})
  endif()
endforeach()
# These compile the same programs again, and add_subdirectory already links them with this kind of libraries.
set_property(TEST "install: find_package (${other_kind})" APPEND PROPERTY LABELS full)
if(PKG_CONFIG_PROGRAM)
  set_property(TEST "install: pkg-config (static)" "install: pkg-config (shared)" APPEND PROPERTY LABELS full)
endif()
