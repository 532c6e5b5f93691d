# Installs the libraries, the headers, the CMake package `libraft` and the files for pkg-config. The installed files do
# not contain the prefix, so they can be moved. libraft::readable, libraft::admin and libraft::testkit are components of their
# own, which a package can leave out. Each library has two components, such as `admin` and `admin-dev`. The first contains
# the shared library, and the second what compilers and linkers need.
#
# The files are called libraft-cpp*, because Debian has another project called libraft. It owns libraft.so and raft.pc.
if(NOT LIBRAFT_INSTALL)
  return()
endif()
include(CMakePackageConfigHelpers)

set(config_dir ${CMAKE_INSTALL_LIBDIR}/cmake/libraft)
file(RELATIVE_PATH LIBRAFT_PC_PREFIX ${CMAKE_INSTALL_FULL_LIBDIR}/pkgconfig ${CMAKE_INSTALL_PREFIX})
string(REGEX REPLACE "/$" "" LIBRAFT_PC_PREFIX "${LIBRAFT_PC_PREFIX}")
file(RELATIVE_PATH LIBRAFT_PC_LIBDIR ${CMAKE_INSTALL_PREFIX} ${CMAKE_INSTALL_FULL_LIBDIR})
file(RELATIVE_PATH LIBRAFT_PC_INCLUDEDIR ${CMAKE_INSTALL_PREFIX} ${CMAKE_INSTALL_FULL_INCLUDEDIR})

# libraft_install(target description [COMPONENT name] [REQUIRES ...] [STATIC_REQUIRES ...] [LIBS ...] [CFLAGS ...]):
# installs a library, if it is built, with its files for CMake and pkg-config. The lists are for pkg-config. A program
# links the packages of STATIC_REQUIRES itself only if libraft is static.
function(libraft_install target description)
  if(NOT TARGET ${target})
    return()
  endif()
  cmake_parse_arguments(PC "" "COMPONENT" "REQUIRES;STATIC_REQUIRES;LIBS;CFLAGS" ${ARGN})
  set(runtime runtime)
  set(dev dev)
  if(PC_COMPONENT)
    set(runtime ${PC_COMPONENT})
    set(dev ${PC_COMPONENT}-dev)
  endif()
  get_target_property(part ${target} EXPORT_NAME)
  get_target_property(file ${target} OUTPUT_NAME)
  get_target_property(folder ${target} SOURCE_DIR)
  install(TARGETS ${target} EXPORT libraft-${part}-targets
    RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT ${runtime}
    LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT ${runtime} NAMELINK_COMPONENT ${dev}
    ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT ${dev})
  install(EXPORT libraft-${part}-targets NAMESPACE libraft:: DESTINATION ${config_dir} COMPONENT ${dev})
  if(NOT part STREQUAL "libraft")  # whose headers come with the core
    install(DIRECTORY ${folder}/include/libraft
      DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} COMPONENT ${dev} FILES_MATCHING PATTERN *.hpp)
  endif()

  if(NOT BUILD_SHARED_LIBS)
    list(APPEND PC_REQUIRES ${PC_STATIC_REQUIRES})
  endif()
  foreach(field IN ITEMS PC_REQUIRES PC_LIBS PC_CFLAGS)
    list(JOIN ${field} " " ${field})
  endforeach()
  configure_file(${PROJECT_SOURCE_DIR}/cmake/libraft-cpp.pc.in lib${file}.pc @ONLY)
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/lib${file}.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT ${dev})
endfunction()

set(pc_packages fmt)
set(pc_libs -pthread)
set(pc_httplib)
if(LIBRAFT_TLS)
  list(APPEND pc_packages openssl)
endif()
if(WIN32)
  list(APPEND pc_libs -lws2_32 -lmswsock)
endif()
if(PC_HTTPLIB_FOUND)  # Debian's is compiled; otherwise it is only a header
  set(pc_httplib cpp-httplib)
endif()
libraft_install(libraft_core "The Raft protocol of libraft, without I/O" CFLAGS -std=c++23)
libraft_install(libraft "${PROJECT_DESCRIPTION}"
  REQUIRES libraft-cpp-core STATIC_REQUIRES ${pc_packages} LIBS ${pc_libs} CFLAGS -DASIO_STANDALONE -pthread)
# http has no component of its own, because both admin and readable need it.
libraft_install(libraft_http "The HTTP server and JSON of libraft" REQUIRES libraft-cpp)
libraft_install(libraft_admin "The admin endpoints of libraft" COMPONENT admin REQUIRES libraft-cpp-http)
libraft_install(libraft_readable "The JSON storage and HTTP transport of libraft"
  COMPONENT readable REQUIRES libraft-cpp-http STATIC_REQUIRES ${pc_httplib})
libraft_install(libraft_testkit "The simulator and conformance suites of libraft" COMPONENT testkit REQUIRES libraft-cpp)

install(FILES ${CMAKE_CURRENT_BINARY_DIR}/generated/libraft/detail/asio_version.hpp
  DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/libraft/detail COMPONENT dev OPTIONAL)
if(TARGET libraft_readable)
  install(FILES ${PROJECT_SOURCE_DIR}/cmake/Findhttplib.cmake DESTINATION ${config_dir} COMPONENT readable-dev)
endif()

if(TARGET libraft_admin)
  install(DIRECTORY ${PROJECT_SOURCE_DIR}/libraft/admin/monitoring
    DESTINATION ${CMAKE_INSTALL_DATADIR}/libraft-cpp COMPONENT tools)
  # The alerts link to it.
  foreach(part IN ITEMS operating reference using)
    install(DIRECTORY ${PROJECT_SOURCE_DIR}/docs/${part}
      DESTINATION ${CMAKE_INSTALL_DATADIR}/libraft-cpp/manual COMPONENT tools)
  endforeach()
endif()

# The CMake package. It includes FindAsio.cmake, because Debian's Asio has no CMake package.
configure_package_config_file(${PROJECT_SOURCE_DIR}/cmake/libraftConfig.cmake.in
  ${CMAKE_CURRENT_BINARY_DIR}/libraftConfig.cmake INSTALL_DESTINATION ${config_dir})
configure_file(${PROJECT_SOURCE_DIR}/cmake/libraft-libraries.cmake.in libraft-libraries.cmake @ONLY)
# A program that follows the manual compiles against later releases, unless the changelog names a step.
write_basic_package_version_file(${CMAKE_CURRENT_BINARY_DIR}/libraftConfigVersion.cmake
  COMPATIBILITY AnyNewerVersion)
install(FILES
  ${CMAKE_CURRENT_BINARY_DIR}/libraftConfig.cmake
  ${CMAKE_CURRENT_BINARY_DIR}/libraftConfigVersion.cmake
  ${CMAKE_CURRENT_BINARY_DIR}/libraft-libraries.cmake
  ${PROJECT_SOURCE_DIR}/cmake/FindAsio.cmake
  ${PROJECT_SOURCE_DIR}/cmake/compiler.cmake
  ${PROJECT_SOURCE_DIR}/cmake/compiler_check.cpp
  DESTINATION ${config_dir} COMPONENT dev)
