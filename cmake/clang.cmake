# The toolchain of the presets with clang. By itself, clang takes the library of the system's GCC, which may be too old.
# The option is a part of the command, so clang-tidy sees it too. scripts/lib/compilers.sh makes the same command.
find_program(clang NAMES clang++-22 clang++ NO_CACHE REQUIRED)
set(CMAKE_CXX_COMPILER ${clang})
if(CMAKE_HOST_LINUX)
  execute_process(COMMAND g++ -print-libgcc-file-name OUTPUT_VARIABLE libgcc COMMAND_ERROR_IS_FATAL ANY)
  cmake_path(GET libgcc PARENT_PATH gcc)
  cmake_path(NORMAL_PATH gcc)
  list(APPEND CMAKE_CXX_COMPILER --gcc-install-dir=${gcc})
endif()
