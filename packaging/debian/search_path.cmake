# CPack runs this before it packs the files. It replaces the folders of this machine, which some compilers write into each
# program, by the folder of the packaged runtime. RPATH comes before LD_LIBRARY_PATH, which may name an older runtime.
file(GLOB_RECURSE files ${CPACK_TEMPORARY_DIRECTORY}/*)
foreach(file IN LISTS files)
  if(IS_SYMLINK ${file})  # whose target may be in another package
    continue()
  endif()
  file(READ ${file} magic LIMIT 4 HEX)
  if(NOT magic STREQUAL "7f454c46")  # ELF
    continue()
  endif()
  execute_process(COMMAND patchelf --remove-rpath ${file} COMMAND_ERROR_IS_FATAL ANY)
  if(CPACK_LIBRAFT_RUNTIME)
    string(REGEX REPLACE ".*(/usr/.*)/[^/]*" "\\1" folder ${file})
    file(RELATIVE_PATH runtime ${folder} /usr/${CPACK_LIBRAFT_RUNTIME})
    execute_process(COMMAND patchelf --force-rpath --set-rpath $ORIGIN/${runtime} ${file} COMMAND_ERROR_IS_FATAL ANY)
  endif()
endforeach()
