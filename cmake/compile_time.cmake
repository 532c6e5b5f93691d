# Unity builds, precompiled headers and levels of optimisation. See docs/decisions/0012-sanitizer-builds-join-files.md.
# These variables belong to libraft's folder, so the targets of a parent project do not see them.
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # libraft has no modules, and CMake does not join sources that it scans
if(LIBRAFT_UNITY_BUILD)
  set(CMAKE_UNITY_BUILD ON)
  set(CMAKE_UNITY_BUILD_BATCH_SIZE 64)
  if(WIN32 OR CMAKE_SIZEOF_VOID_P EQUAL 4)  # COFF limits the size of an object, and 32 bits the memory of a compiler
    set(CMAKE_UNITY_BUILD_BATCH_SIZE 12)
  endif()

  # Ninja starts more compilers than the machine has cores, and each can take 2 GiB. The pools are global, so a parent
  # project keeps them to itself.
  if(PROJECT_IS_TOP_LEVEL AND NOT CMAKE_JOB_POOLS AND NOT CMAKE_JOB_POOL_COMPILE)
    cmake_host_system_information(RESULT memory_mib QUERY TOTAL_PHYSICAL_MEMORY)
    math(EXPR compilers_max "${memory_mib} / 2048")
    if(compilers_max EQUAL 0)
      set(compilers_max 1)
    endif()
    set_property(GLOBAL APPEND PROPERTY JOB_POOLS libraft_compile=${compilers_max})
    set(CMAKE_JOB_POOL_COMPILE libraft_compile)
  endif()
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_UNITY_BUILD_BATCH_SIZE EQUAL 64)
    add_compile_options(--param=ggc-min-heapsize=524288)  # collects no garbage in its first GiB
  endif()
endif()

# libraft_optimize(level): for the targets of this folder, lowers the -O3 of a release build, which only the library and
# its benchmarks need. Level 1 is for code that mostly waits, which ThreadSanitizer builds do not optimise at all.
function(libraft_optimize level)
  if(LIBRAFT_SANITIZE STREQUAL "thread" AND level EQUAL 1)
    add_compile_options(-O0)
  elseif(CMAKE_CXX_FLAGS_RELEASE MATCHES "-O3" AND NOT LIBRAFT_SANITIZE)
    add_compile_options($<$<CONFIG:Release>:-O${level}>)
  endif()
endfunction()

# libraft_join(target folder...): compiles the target's sources in and below these folders of src as one unit, which has
# the name of the first folder. Sources that use the same templates belong together. A later call takes its folders from
# an earlier one, and a source without a unit is compiled alone.
function(libraft_join target name)
  if(NOT CMAKE_UNITY_BUILD_BATCH_SIZE EQUAL 64)
    return()
  endif()
  set_target_properties(${target} PROPERTIES UNITY_BUILD_MODE GROUP)
  foreach(folder IN ITEMS ${name} ${ARGN})
    file(GLOB_RECURSE sources ${CMAKE_CURRENT_SOURCE_DIR}/src/${folder}/*.cpp)
    set_source_files_properties(${sources} PROPERTIES UNITY_GROUP ${name})
  endforeach()
endfunction()

# libraft_precompile(target <header>...): with LIBRAFT_PRECOMPILE_HEADERS, compiles these headers once and includes them in
# all sources of the target. This pays only for a target with several units.
function(libraft_precompile target)
  if(LIBRAFT_PRECOMPILE_HEADERS)
    target_precompile_headers(${target} PRIVATE ${ARGN})
  endif()
endfunction()
