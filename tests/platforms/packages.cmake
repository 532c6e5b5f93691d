# Builds the packages of libraft from their headers, because Debian's compiled ones fit only its own platform.
# scripts/platforms.sh passes this file as CMAKE_PROJECT_INCLUDE, and the headers as PACKAGE_HEADERS.
include_guard(GLOBAL)
set(folder ${CMAKE_BINARY_DIR}/packages)

# package(name [target [source]]): lets find_package(name) find the target.
function(package name)
  file(CONFIGURE OUTPUT ${folder}/${name}Config.cmake CONTENT "set(${name}_INCLUDE_DIRS ${PACKAGE_HEADERS})\n")
  file(CONFIGURE OUTPUT ${folder}/${name}ConfigVersion.cmake CONTENT
    "set(PACKAGE_VERSION 2)\nset(PACKAGE_VERSION_COMPATIBLE TRUE)\n")
  set(${name}_DIR ${folder} CACHE PATH "")
  if(ARGC EQUAL 1)
    return()
  endif()
  add_library(${ARGV1} INTERFACE IMPORTED GLOBAL)
  target_include_directories(${ARGV1} INTERFACE ${PACKAGE_HEADERS})
  if(ARGC EQUAL 3)
    file(CONFIGURE OUTPUT ${folder}/${name}.cpp CONTENT "${ARGV2}" @ONLY)
    add_library(package_${name} STATIC EXCLUDE_FROM_ALL ${folder}/${name}.cpp)
    target_include_directories(package_${name} SYSTEM PRIVATE ${PACKAGE_HEADERS})
    target_compile_features(package_${name} PRIVATE cxx_std_23)
    target_link_libraries(${ARGV1} INTERFACE package_${name})
  endif()
endfunction()

package(RapidJSON)
package(CLI11 CLI11::CLI11)
package(httplib httplib::httplib)
package(fmt fmt::fmt)
target_compile_definitions(fmt::fmt INTERFACE FMT_HEADER_ONLY)
if(LIBRAFT_BUILD_TESTS)
  package(Catch2 Catch2::Catch2WithMain "#define CATCH_CONFIG_MAIN\n#include <catch2/catch.hpp>\n")
  target_compile_options(package_Catch2 PRIVATE -O0)
  list(APPEND CMAKE_MODULE_PATH /usr/lib/cmake/Catch2)
endif()

set(Asio_INCLUDE_DIR ${PACKAGE_HEADERS} CACHE PATH "")
set(LIBRAFT_XXHASH_INCLUDE_DIR ${PACKAGE_HEADERS} CACHE PATH "")
