#!/usr/bin/env bash
# Builds libraft for other platforms, and tests it there if this machine can run or emulate them.
#
# Usage: scripts/platforms.sh [headers | PLATFORM | clusters]...
#   (no argument)  all platforms, then the clusters; more than an hour
#   headers        only compile the public headers and the platform folder for libc++, 32 bits and Windows
#   libc++         this machine, with clang and libc++; builds all tests too
#   no-exceptions  this machine, as a part of a project that has -fno-exceptions -fno-rtti
#   aarch64        Linux with glibc, under qemu
#   powerpc        Linux with 32 bits, big-endian, musl and libc++, under qemu
#   windows        MinGW-w64, under Wine
#   windows-dll    the same as shared libraries, with the counter and the kvserver
#   macos freebsd  only compiled and linked
#   clusters       a cluster of three platforms, and kvservers under emulators; needs the builds of powerpc,
#                  windows, windows-dll and build/release
#
# It installs the toolchains with scripts/setup.sh, and builds in build/platforms/.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# shellcheck source=scripts/lib/compilers.sh
. "$project_root/scripts/lib/compilers.sh"
# shellcheck source=scripts/lib/toolchains.sh
. "$project_root/scripts/lib/toolchains.sh"
cd "$project_root"

jobs=${LIBRAFT_JOBS:-$(getconf _NPROCESSORS_ONLN)}
test_programs=(unit_core unit_codec unit_storage unit_readable conformance no_exceptions)
linux_programs=(counter kvserver lock_service sharded raft_sim raft_wal raft_linearizability raft_bench raftctl)
windows_programs=(counter kvserver raft_sim raft_wal raft_linearizability)
unset LIBRAFT_FULL_RUN # the longest searches would take days under an emulator

# compile_input NAME FLAG...: compiles the standard input.
compile_input() {
  local name=$platforms_folder/headers/$1
  cat >"$name.cpp"
  ccache "${compiler[@]}" -std=c++23 -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wsign-conversion -Werror \
    -isystem "$package_headers" -Ilibraft/src -Ilibraft/{.,http,readable,admin,testkit}/include \
    -DASIO_STANDALONE -DASIO_NO_DEPRECATED "${@:2}" -c "$name.cpp" -o "$name.o"
}

compile_headers() {
  local platform part folders flags
  mkdir -p "$platforms_folder/headers"
  for platform in libc++ arm windows; do
    echo "$platform: the public headers and the platform folder"
    use_toolchain "$platform"
    folders=(libraft/src/platform/{posix,linux}) flags=(-D_FILE_OFFSET_BITS=64)
    [ "$system" != Windows ] || folders=(libraft/src/platform/{windows,generic}) flags=(-D_WIN32_WINNT=0x0A00)
    for part in "" testkit/ http/ readable/ admin/; do
      (cd "libraft/${part}include" && find libraft -name '*.hpp' | sort | sed 's/.*/#include <&>/')
    done | compile_input "$platform-headers" "${flags[@]}" &
    find "${folders[@]}" -name '*.cpp' | sort | xargs cat | compile_input "$platform-platform" "${flags[@]}"
    wait $!
  done
  echo "the core and the codec without exceptions and RTTI"
  use_toolchain no-exceptions
  cat libraft/src/{base,base/api,codec}/*.cpp | compile_input codec -fno-exceptions -fno-rtti &
  cat libraft/src/core/*.cpp | compile_input core -fno-exceptions -fno-rtti
  wait $!
}

# build PLATFORM FLAGS TESTS TARGET...: TESTS is ON or OFF.
build() {
  local folder=$platforms_folder/$1 shared=OFF
  [[ $1 != *-dll ]] || shared=ON
  echo "$1: building ${*:4}"
  {
    configure_platform "$1" -DCMAKE_CXX_FLAGS="$2" -DLIBRAFT_BUILD_TESTS="$3" -DBUILD_SHARED_LIBS="$shared" &&
      ninja -C "$folder" -j "$jobs" -k 0 "${@:4}"
  } >"$folder.log" 2>&1 || { tail -n 60 "$folder.log" && fail "$1 was not built. The output is in $folder.log"; }
}

run_tests() { # platform, programs
  ctest --test-dir "$platforms_folder/$1" -j "$jobs" --no-tests=error --timeout 1800 --output-on-failure \
    --output-junit "$platforms_folder/$1.xml" -R "^($(IFS='|' && echo "${*:2}")):"
}

# One server for all programs saves seconds for each.
start_wine() {
  mkdir -p "$WINEPREFIX"
  wineserver --persistent
  on_exit stop_wine
  wine wineboot --init >/dev/null 2>&1
}
stop_wine() { wineserver --kill || true; }

build_and_test() { # platform
  use_toolchain "$1"
  case "$1" in
    libc++)
      build "$1" -O0 ON all
      run_tests "$1" unit_{base,core,codec,node,transport,http,admin,kvserver} conformance
      ;;
    aarch64 | powerpc)
      build "$1" -O1 ON "${linux_programs[@]}" "${test_programs[@]}"
      run_tests "$1" raft_sim "${test_programs[@]}"
      ;;
    no-exceptions)
      build "$1" '-fno-exceptions -fno-rtti' ON no_exceptions
      run_tests "$1" no_exceptions
      ;;
    windows)
      start_wine
      build "$1" -O1 ON "${windows_programs[@]}" "${test_programs[@]}"
      run_tests "$1" raft_sim "${test_programs[@]}"
      ;;
    windows-dll) build "$1" -O1 OFF counter kvserver ;; # without optimisation, an object file would be too large
    macos | freebsd) build "$1" -O0 OFF "${linux_programs[@]}" ;;
  esac
}

run_clusters() {
  use_toolchain windows
  start_wine
  timeout 600 python3 tests/platforms/clusters.py "$project_root/build"
}

[[ ${1:-} != @(-h|--help) ]] || { print_usage && exit 0; }
parts=(libc++ no-exceptions aarch64 powerpc windows windows-dll macos freebsd clusters)
[ $# -gt 0 ] || set -- "${parts[@]}"
for part in "$@"; do
  [[ " headers ${parts[*]} " == *" $part "* ]] || die "unknown platform '$part' (see --help)"
done
bash scripts/setup.sh "$([ "$*" = headers ] && echo --cross || echo --platforms)"
link_package_headers
for part in "$@"; do
  (
    catch_exit
    case "$part" in
      headers) compile_headers ;;
      clusters) run_clusters ;;
      *) build_and_test "$part" ;;
    esac
  )
  echo "$part: passed"
done
