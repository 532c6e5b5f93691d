# libraft_warnings(target): enables warnings. They are errors with LIBRAFT_WERROR.
function(libraft_warnings target)
  target_compile_options(${target} PRIVATE
    -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wsign-conversion -Wold-style-cast -Wnon-virtual-dtor
    -Woverloaded-virtual -Wcast-align -Wformat=2
    $<$<CXX_COMPILER_ID:GNU>:-Wduplicated-cond -Wlogical-op -Wno-restrict>
    $<$<BOOL:${LIBRAFT_WERROR}>:-Werror>)
  target_compile_definitions(${target} PRIVATE ASIO_NO_DEPRECATED)  # newer versions of Asio lack these parts
  if(CMAKE_UNITY_BUILD AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    target_compile_options(${target} PRIVATE -Wno-subobject-linkage)  # takes the joined sources for headers
  endif()
  if(LIBRAFT_SANITIZE AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    target_compile_options(${target} PRIVATE -Wno-maybe-uninitialized)  # false positives of g++ 12 with sanitizers
  endif()
endfunction()
