# libraft_find(target package argument...): calls find_package, unless a parent project has defined the target.
macro(libraft_find target)
  if(NOT TARGET ${target})
    find_package(${ARGN})
  endif()
endmacro()

# Finds Asio also if a parent project has defined its target, because libraft records the version.
macro(libraft_find_asio)
  if(TARGET Asio::Asio)
    find_package(Asio MODULE QUIET)
  else()
    find_package(Asio 1.22 MODULE)
    if(NOT Asio_FOUND)
      message(FATAL_ERROR "libraft needs standalone Asio 1.22 or newer. Install it (Debian: libasio-dev), or set "
                          "LIBRAFT_CORE_ONLY=ON if you use only libraft::core.")
    endif()
  endif()
endmacro()

# Defines the target libraft_xxhash. xxHash is compiled into the library, so users do not need it.
function(libraft_find_xxhash)
  if(TARGET libraft_xxhash)
    return()
  endif()
  find_path(LIBRAFT_XXHASH_INCLUDE_DIR xxhash.h REQUIRED)
  add_library(libraft_xxhash INTERFACE)
  target_include_directories(libraft_xxhash SYSTEM INTERFACE ${LIBRAFT_XXHASH_INCLUDE_DIR})
  target_compile_definitions(libraft_xxhash INTERFACE XXH_INLINE_ALL)
endfunction()

# Defines the target libraft_rapidjson, because the package of RapidJSON 1.1 has no target.
function(libraft_find_rapidjson)
  if(TARGET libraft_rapidjson)
    return()
  endif()
  find_package(RapidJSON 1.1 CONFIG REQUIRED)
  add_library(libraft_rapidjson INTERFACE)
  target_include_directories(libraft_rapidjson SYSTEM INTERFACE ${RAPIDJSON_INCLUDE_DIRS} ${RapidJSON_INCLUDE_DIRS})
  target_compile_definitions(libraft_rapidjson INTERFACE RAPIDJSON_HAS_STDSTRING=1)
endfunction()
