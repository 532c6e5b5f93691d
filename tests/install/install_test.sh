#!/usr/bin/env bash
# The steps of the tests in CMakeLists.txt. With ccache, builds are fast if nothing has changed.
#
#   subdirectory BUILD OPTION...  build and run a project that contains libraft as a folder
#   configure BUILD               only configure the same project, without options
#   parent BUILD                  configure a project that has job pools, modules and other global settings of its own
#   prefix KIND BUILD             install libraft from BUILD and move it to WORK/KIND
#   tools KIND NAME...            run the installed tools in WORK/KIND
#   package KIND                  build and run a project that finds libraft in WORK/KIND
#   core KIND OPTION...           use the core without Asio: as a folder, installed alone, and from WORK/KIND
#   other_asio KIND               the same project must not compile with another version of Asio
#   asio_package                  find Asio through a package without a version, as vcpkg has it
#   pkg_config KIND               the same with pkg-config instead of CMake
set -euo pipefail
: "${SOURCE:?}" "${WORK:?}" "${CXX:?}" "${CMAKE:?}" "${GENERATOR:?}"
read -r -a compiler <<<"$CXX" # which CMake reads too
! command -v ccache >/dev/null || export CMAKE_CXX_COMPILER_LAUNCHER=ccache

build_and_run() { # source folder, build folder, options
  local from=$1 build=$2 program
  shift 2
  "$CMAKE" -G "$GENERATOR" -S "$from" -B "$build" -DLIBRAFT_SOURCE="$SOURCE" "$@"
  "$CMAKE" --build "$build" --parallel 2
  for program in core_user readable_user admin_user testkit_user local_cluster; do
    echo "--- $program"
    "$build/$program"
  done
}

subdirectory() {
  build_and_run "$SOURCE/tests/install/subdirectory" "$1" -DLIBRAFT_INSTALL=ON "${@:2}"
}

configure() {
  "$CMAKE" -G "$GENERATOR" -S "$SOURCE/tests/install/subdirectory" -B "$1" \
    -DLIBRAFT_SOURCE="$SOURCE" "${@:2}"
}

parent() {
  local pools commands
  for pools in property variable; do
    rm -rf "$1"
    "$CMAKE" -G "$GENERATOR" -S "$SOURCE/tests/install/parent" -B "$1" \
      -DLIBRAFT_SOURCE="$SOURCE" -DLIBRAFT_BUILD_READABLE=ON -DPOOLS=$pools
    [ "$GENERATOR" = Ninja ] || continue
    # Ninja refuses a pool that nobody defines. The program still gets the packages that libraft has found.
    commands=$(ninja -C "$1" -t commands service)
    grep -q -- '-o service .*fmt' <<<"$commands"
  done
}

install_component() { "$CMAKE" --install "$build" --prefix "$first" --component "$1" >>"$WORK/install-$kind.log"; }

prefix() {
  local kind=$1 build=$2 first=$WORK/first-$1 part named
  rm -rf "$first" "${WORK:?}/$kind" "$WORK/library-$kind" "$WORK/install-$kind.log"
  install_component runtime
  install_component dev
  # find_package works without the other components.
  "$CMAKE" -G "$GENERATOR" -S "$SOURCE/tests/install/package" -B "$WORK/library-$kind" \
    -DLIBRAFT_SOURCE="$SOURCE" -DCMAKE_PREFIX_PATH="$first" -DUSE_TESTKIT=OFF
  for part in readable admin testkit; do
    install_component "$part"
    install_component "$part-dev"
  done
  install_component tools
  mv "$first" "$WORK/$kind"
  # The installed files must not mention our folders, or the internal target for xxHash.
  named=$(grep -rnE "$SOURCE/|$build|$first|xxhash" "$WORK/$kind" --include='*.cmake' --include='*.pc' || true)
  [ -z "$named" ] || {
    echo "the installed files mention things that are not installed: $named"
    return 1
  }
}

tools() {
  local bin=$WORK/$1/bin name
  shift
  diff <(printf '%s\n' "$@" | sort) <(ls "$bin") || {
    echo "the component tools does not contain exactly the tools of this build"
    return 1
  }
  for name in "$@"; do
    echo "--- $name"
    case "$name" in
      raft_sim) "$bin/$name" --seed 1 --seconds 1 ;;
      raft-make-certificates) "$bin/$name" "$WORK/certificates" n1=127.0.0.1 ;;
      *) "$bin/$name" --help ;;
    esac
  done
}

package() {
  rm -rf "$WORK/package-$1"
  build_and_run "$SOURCE/tests/install/package" "$WORK/package-$1" -DCMAKE_PREFIX_PATH="$WORK/$1"
  "$WORK/package-$1/service_user"
}

core() {
  run_core() { # name, options
    "$CMAKE" -G "$GENERATOR" -S "$SOURCE/tests/install/core" -B "$WORK/core/$1" \
      -DLIBRAFT_SOURCE="$SOURCE" "${@:2}"
    "$CMAKE" --build "$WORK/core/$1"
    "$WORK/core/$1/core_user"
  }
  rm -rf "$WORK/core"
  run_core folder -DLIBRAFT_CORE_ONLY=ON -DLIBRAFT_INSTALL=ON "${@:2}"
  "$CMAKE" --install "$WORK/core/folder" --prefix "$WORK/core/prefix"
  run_core alone -DCMAKE_PREFIX_PATH="$WORK/core/prefix"
  run_core whole -DCMAKE_PREFIX_PATH="$WORK/$1"
}

other_asio() {
  local headers=$WORK/other-asio output
  mkdir -p "$headers/asio"
  printf '#pragma once\n#define ASIO_VERSION 109900\n' >"$headers/asio/version.hpp"
  if output=$("${compiler[@]}" -std=c++23 -E -I"$headers" -I"$WORK/$1/include" "$SOURCE/docs/samples/local_cluster.cpp" 2>&1 >/dev/null); then
    echo "another version of Asio is accepted"
    return 1
  fi
  grep 'libraft was built with Asio [0-9.]*, and this file uses another version' <<<"$output"
}

asio_package() {
  local package=$WORK/asio-package
  rm -rf "$package"
  mkdir -p "$package/include/asio" "$package/share/asio"
  touch "$package/include/asio.hpp"
  echo '#define ASIO_VERSION 103002 // 1.30.2' >"$package/include/asio/version.hpp"
  printf '%s\n' 'add_library(asio::asio INTERFACE IMPORTED)' \
    "target_include_directories(asio::asio INTERFACE $package/include)" >"$package/share/asio/asio-config.cmake"
  configure "$package/build" -DCMAKE_PREFIX_PATH="$package" -DCMAKE_FIND_PACKAGE_PREFER_CONFIG=ON
  grep -r 'ASIO_VERSION != 103002' "$package/build/libraft/libraft/generated"
}

pkg_config() {
  local pc program=$WORK/pkg-config-$1
  pc=$(find "$WORK/$1" -name libraft-cpp.pc -printf '%h')
  export PKG_CONFIG_PATH=$pc
  # shellcheck disable=SC2046  # several flags
  run_with() { # source, packages
    echo "--- $*"
    ${CMAKE_CXX_COMPILER_LAUNCHER:-} "${compiler[@]}" $(pkg-config --cflags "${@:2}") -c "$SOURCE/$1" -o "$program.o"
    "${compiler[@]}" "$program.o" -o "$program" $(pkg-config --libs "${@:2}") -Wl,-rpath,"$(dirname "$pc")" ${LDFLAGS:+"$LDFLAGS"}
    "$program"
  }
  run_with docs/samples/local_cluster.cpp libraft-cpp
  run_with tests/install/core_user.cpp libraft-cpp-core
  run_with tests/install/readable_user.cpp libraft-cpp-readable
  run_with tests/install/service_user.cpp libraft-cpp-admin libraft-cpp-testkit
}

"$@"
