# The kvserver, a replicated key-value store. Like any user it includes only the public headers of libraft.
find_package(fmt REQUIRED)

# Everything except main.cpp is a library, so that the tests can link it.
file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cpp)
list(FILTER sources EXCLUDE REGEX "kvserver/(main|demo/[a-z_]*)[.]cpp$")
add_library(kvserver_lib STATIC ${sources})
add_subdirectory(demo)
target_include_directories(kvserver_lib PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(kvserver_lib PUBLIC libraft::admin libraft::readable fmt::fmt PRIVATE httplib::httplib)
target_compile_definitions(kvserver_lib PUBLIC KVSERVER_VERSION="${PROJECT_VERSION}")
libraft_warnings(kvserver_lib)

add_executable(kvserver main.cpp)
libraft_program(kvserver)
target_link_libraries(kvserver PRIVATE kvserver_lib)
libraft_warnings(kvserver)
if(LIBRAFT_INSTALL)
  install(TARGETS kvserver RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT examples)
endif()
