#!/usr/bin/env bash
# old_tools.sh ROOT: with an old compiler or CMake, the commands of the README stop before they install or build
# anything, and say what is needed and where to get it.
set -u
# shellcheck source=scripts/lib/common.sh
. "${1:?the root of the project}/scripts/lib/common.sh"
gcc=$(command -v g++) cmake=$(command -v cmake) || exit 77
catch_exit
make_scratch old-tools
cd "$scratch" || exit 1
unset CXX KVSERVER

mkdir -p clone mocks
cp -r "$project_root"/{scripts,cmake,CMakeLists.txt,CMakePresets.json} clone
mock() { printf '#!/bin/sh\n%s\n' "$2" >"mocks/$1" && chmod +x "mocks/$1"; }
for program in apt-get sudo ninja micromamba; do mock "$program" "touch '$scratch/went-on'; exit 1"; done
mock dpkg-query true # so each package is missing

use_versions() { # the name and the version of the compiler, the version of CMake
  mock c++ "case \$1 in -dumpversion) echo $2 ;; --version) echo $1 $2 ;; esac"
  mock cmake "echo cmake version $3"
}

expect() { # the exit status, parts of the output with | between them, a command
  local output parts part
  output=$(PATH=$scratch/mocks:$PATH "${@:3}" 2>&1)
  [ $? -eq "$1" ] || fail "${*:3} did not end with $1, and said: $output"
  IFS='|' read -r -a parts <<<"$2"
  for part in "${parts[@]}"; do
    [[ $(tr -s ' \n' ' ' <<<"$output") == *"$part"* ]] || fail "${*:3} did not say '$part', but: $output"
  done
}

expect_refusal() { # what is wrong
  local script
  for script in demo test setup; do
    expect 2 "GCC 16|CMake 4.4|https://gcc.gnu.org|https://cmake.org|--tools|$1" bash "clone/scripts/$script.sh"
    [ ! -e went-on ] || fail "$script.sh went on after: $1"
  done
}

note "- the scripts"
use_versions g++ 15.2.0 4.4.0 && expect_refusal 'c++ has the version 15.2.0'
use_versions clang 21.1.0 4.4.0 && expect_refusal 'c++ has the version 21.1.0'
use_versions g++ 16 4.3.9 && expect_refusal 'cmake has the version 4.3.9'
mock c++ 'exit 127' && mock cmake 'exit 127' && expect_refusal 'There is no compiler|There is no cmake'
for versions in 'g++ 16 4.4.0' 'clang 22.1.8 4.10.1' 'g++ 17.1.0 5.0.0'; do
  # shellcheck disable=SC2086  # three words
  use_versions $versions && expect 0 '' bash clone/scripts/setup.sh --check-tools
done

note "- CMake"
rm mocks/*
mock g++-15 "exec '$gcc' -w -U__GNUC__ -D__GNUC__=15 \"\$@\""
expect 1 'GCC 16|This GCC is too old|https://gcc.gnu.org' env CXX=g++-15 "$cmake" -S clone -B native -G Ninja
mkdir cross
printf '%s\n' 'cmake_minimum_required(VERSION 4.4)' 'project(cross CXX)' 'include(../clone/cmake/compiler.cmake)' \
  'libraft_check_compiler()' >cross/CMakeLists.txt
expect 0 '' env CXX=g++-15 "$cmake" -S cross -B cross/build -G Ninja -DCMAKE_SYSTEM_NAME=Linux
echo 'set(CMAKE_VERSION 4.3.9)' | cat - clone/CMakeLists.txt >old.cmake
expect 1 'CMake 4.4|this is 4.3.9|https://cmake.org' "$cmake" -P old.cmake
