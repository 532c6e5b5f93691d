# shellcheck shell=bash disable=SC2034  # variables are shared with the calling script
# The compilers of this machine, and packages of conda-forge. Source common.sh or portable.sh first.

# use_compiler g++|clang++: sets the command `compiler`, as cmake/clang.cmake does. Fails if it is not installed.
use_compiler() {
  compiler=("$1")
  [ "$1" != clang++ ] || compiler=("$(command -v clang++-22 || echo clang++)" "--gcc-install-dir=$(gcc_folder)")
  command -v "${compiler[0]}" >/dev/null
}

# gcc_folder: prints the folder PREFIX/lib/gcc/TARGET/VERSION of g++.
gcc_folder() { (cd "$(dirname "$(g++ -print-libgcc-file-name)")" && pwd -P); }

# gcc_driver: prints the program that g++ starts in the end, also if g++ is a script.
gcc_driver() { command -v "$(g++ -v 2>&1 | sed -n 's/^COLLECT_GCC=//p')"; }

# wrap_gcc DRIVER FOLDER [OPTION...]: writes the commands c++, g++, cc and gcc. The GCC of conda-forge sees the headers
# and libraries of this system only with --sysroot=/.
wrap_gcc() {
  local name driver
  mkdir -p "$2"
  for name in c++ g++ cc gcc; do
    driver=$1
    [[ $name == *++ ]] || driver=${1%?++*}gcc${1##*++}
    printf '#!/bin/sh\nexec "%s" --sysroot=/ %s "$@"\n' "$driver" "${*:3}" >"$2/$name"
    chmod +x "$2/$name"
  done
}

# from_conda_forge create|install FOLDER PACKAGE...
from_conda_forge() {
  command -v micromamba >/dev/null ||
    die "needs micromamba (https://mamba.readthedocs.io), to get this from conda-forge: ${*:3}"
  [ "$1" != create ] || rm -rf "$2"
  micromamba "$1" --yes --quiet --prefix "$2" --override-channels --channel conda-forge "${@:3}" >/dev/null ||
    die "cannot get this from conda-forge: ${*:3}"
}
