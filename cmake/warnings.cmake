# libraft_warnings(target): enables warnings. They are errors with LIBRAFT_WERROR.
function(libraft_warnings target)
  target_compile_definitions(${target} PRIVATE ASIO_NO_DEPRECATED)  # newer versions of Asio lack these parts
  set_target_properties(${target} PROPERTIES COMPILE_WARNING_AS_ERROR ${LIBRAFT_WERROR})
  if(MSVC)
    target_compile_options(${target} PRIVATE /W3)
    return()
  endif()
  target_compile_options(${target} PRIVATE
    -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wsign-conversion -Wold-style-cast -Wnon-virtual-dtor
    -Woverloaded-virtual -Wcast-align -Wformat=2
    $<$<CXX_COMPILER_ID:GNU>:-Wduplicated-cond -Wlogical-op>)
  if(CMAKE_UNITY_BUILD AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    target_compile_options(${target} PRIVATE -Wno-subobject-linkage)  # takes the joined sources for headers
  endif()
  if(LIBRAFT_SANITIZE AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    target_compile_options(${target} PRIVATE -Wno-maybe-uninitialized)  # false alarms, as the manual of GCC warns
  endif()
endfunction()

# libraft_has_small_numbers(target): where size_t has 32 bits, lets the target index with numbers of 64 bits without a
# cast. This is for simulations, benchmarks and tests, whose ids and sizes are small.
function(libraft_has_small_numbers target)
  if(CMAKE_SIZEOF_VOID_P EQUAL 4 AND NOT MSVC)
    target_compile_options(${target} PRIVATE $<IF:$<CXX_COMPILER_ID:GNU>,-Wno-conversion,-Wno-shorten-64-to-32>)
  endif()
endfunction()
