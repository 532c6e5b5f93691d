# Stops at once with a compiler that is too old. The installed package includes this file too, because the headers need
# the same. scripts/setup.sh checks the same versions before it installs anything.

function(libraft_check_compiler)
  if(LIBRAFT_COMPILER_FITS OR NOT CMAKE_CXX_COMPILER_LOADED)
    return()
  endif()
  set(CMAKE_TRY_COMPILE_TARGET_TYPE STATIC_LIBRARY)
  set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
  set(LIBRAFT_COMPILER_FITS FALSE)
  if(cxx_std_23 IN_LIST CMAKE_CXX_COMPILE_FEATURES)
    try_compile(LIBRAFT_COMPILER_FITS SOURCES ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/compiler_check.cpp NO_CACHE
      CXX_STANDARD 23 COMPILE_DEFINITIONS -DLIBRAFT_CROSS=$<BOOL:${CMAKE_CROSSCOMPILING}> OUTPUT_VARIABLE output)
  endif()
  if(NOT LIBRAFT_COMPILER_FITS)
    string(REGEX MATCH "error: ([^\n]*)" error "${output}")
    string(REGEX REPLACE "#error |\"" "" error "${CMAKE_MATCH_1}")
    message(FATAL_ERROR "libraft needs C++23: GCC 16 or newer, or clang 22 or newer with the library of GCC 16 or with "
      "libc++. ${CMAKE_CXX_COMPILER} is ${CMAKE_CXX_COMPILER_ID} ${CMAKE_CXX_COMPILER_VERSION}. ${error}\n"
      "Get GCC from https://gcc.gnu.org, or from conda-forge with scripts/setup.sh --tools. Then name it in the "
      "variable CXX, and use a new build folder.")
  endif()
  set(LIBRAFT_COMPILER_FITS TRUE CACHE INTERNAL "")
endfunction()
