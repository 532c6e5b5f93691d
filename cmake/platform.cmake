# What the build does differently on each system.

# The folders of libraft/src/platform for this system.
if(WIN32)
  set(LIBRAFT_PLATFORM_DIRS platform/windows platform/generic)
elseif(CMAKE_SYSTEM_NAME STREQUAL "Linux")
  set(LIBRAFT_PLATFORM_DIRS platform/posix platform/linux)
else()
  set(LIBRAFT_PLATFORM_DIRS platform/posix platform/generic)
endif()

# The folder of a program or library, as its RPATH names it.
if(APPLE)
  set(LIBRAFT_ORIGIN @loader_path)
else()
  set(LIBRAFT_ORIGIN $ORIGIN)
endif()

# A GCC that is newer than the system's has its own libstdc++, without which its programs do not start. LIBRAFT_RUNTIME is
# that folder, or empty. A parent project decides itself how its programs find it.
set(LIBRAFT_RUNTIME "")
if(PROJECT_IS_TOP_LEVEL AND LINUX AND NOT CMAKE_CROSSCOMPILING AND "stdc++" IN_LIST CMAKE_CXX_IMPLICIT_LINK_LIBRARIES)
  find_path(runtime libstdc++.so.6 PATHS ${CMAKE_CXX_IMPLICIT_LINK_DIRECTORIES} NO_DEFAULT_PATH NO_CACHE)
  if(runtime AND NOT runtime MATCHES "^(/usr)?/lib(64)?(/[^/]+-linux-[^/]+)?/?$")
    set(LIBRAFT_RUNTIME ${runtime})
    list(APPEND CMAKE_BUILD_RPATH ${runtime})
  endif()
endif()

# These apply to libraft's own targets only.
if(WIN32)
  add_compile_definitions(NOMINMAX WIN32_LEAN_AND_MEAN _CRT_SECURE_NO_WARNINGS)
elseif(CMAKE_SIZEOF_VOID_P EQUAL 4)
  add_compile_definitions(_FILE_OFFSET_BITS=64)
endif()
if(MSVC)
  add_compile_options(/utf-8 /bigobj /Zc:__cplusplus)
elseif(MINGW)
  enable_language(RC)
  add_compile_options($<$<COMPILE_LANG_AND_ID:CXX,GNU>:-Wa,-mbig-obj>)
endif()

# libraft_program(target): lets an installed program find the shared libraries. On Windows, its arguments and
# environment variables become UTF-8.
function(libraft_program name)
  set_target_properties(${name} PROPERTIES INSTALL_RPATH ${LIBRAFT_ORIGIN}/../${CMAKE_INSTALL_LIBDIR})
  set_property(TARGET ${name} APPEND PROPERTY INSTALL_RPATH ${LIBRAFT_RUNTIME})
  set(manifest ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/utf8.manifest)
  if(MSVC)
    target_sources(${name} PRIVATE ${manifest})
  elseif(MINGW)
    file(CONFIGURE OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/utf8.rc CONTENT "1 24 \"${manifest}\"\n")  # 24 is RT_MANIFEST
    target_sources(${name} PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/utf8.rc)
  endif()
endfunction()

# libraft_needs_exceptions(target): turns on exceptions and RTTI, which a parent project may have turned off.
function(libraft_needs_exceptions name)
  if(MSVC)
    target_compile_options(${name} PRIVATE /EHsc /GR)
    return()
  endif()
  get_directory_property(options COMPILE_OPTIONS)
  string(TOUPPER "${CMAKE_BUILD_TYPE}" type)
  set(flags "${CMAKE_CXX_FLAGS} ${CMAKE_CXX_FLAGS_${type}} ${options}")
  if(flags MATCHES "-fno-exceptions")
    target_compile_options(${name} PRIVATE -fexceptions)
  endif()
  if(flags MATCHES "-fno-rtti")  # the library and the program must find Asio's services in the same way
    target_compile_options(${name} PRIVATE -frtti)
    target_compile_definitions(${name} PUBLIC ASIO_NO_TYPEID)
  endif()
endfunction()
