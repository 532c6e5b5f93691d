# scripts/mutants.sh includes this file in a build with shared libraries. The library then calls its own functions through
# the dynamic linker, so a preloaded library can replace those of one source file, and nothing else is compiled again.
function(libraft_make_replaceable)
  foreach(library IN ITEMS libraft_core libraft)
    target_compile_options(${library} PRIVATE -fsemantic-interposition)
  endforeach()
  foreach(library IN ITEMS libraft_core libraft libraft_suites libraft_testkit)
    target_compile_options(${library} PRIVATE -O2)  # compiles faster than -O3
  endforeach()
endfunction()
cmake_language(DEFER CALL libraft_make_replaceable)
