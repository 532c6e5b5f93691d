#!/usr/bin/env bash
# Installs the packages that libraft needs, with apt-get or Homebrew. On other systems it names what is missing.
# It stops at once unless the PATH has GCC 16 (or clang 22) and CMake 4.4, or newer ones.
#
# Usage: scripts/setup.sh [PURPOSE...] [--check]
#   --library       build the library
#   --run           also build and run the kvserver, the admin endpoints and the tools
#   --test          also run scripts/test.sh
#   --all-programs  also build all other tests, the examples and the benchmarks
#   --all-tests     also run these tests, some of them in a browser
#   --cache         cache the results of the compiler
#   --docs          build the website
#   --sanitizers    build with clang 22 and its sanitizers
#   --lint          run the linters
#   --rocksdb       test a state in RocksDB
#   --packages      build the Debian packages
#   --containers    test in a bare Debian system
#   (no purpose)    all of the above
#   --tools         get GCC and CMake from conda-forge if those on the PATH are too old; needs micromamba and 1 GB.
#                   The scripts find them in build/tools/bin. To call cmake yourself, put that folder on the PATH
#   --cross         compile for libc++, 32 bits and Windows; needs apt-get and micromamba
#   --platforms     run scripts/platforms.sh, with qemu and Wine; needs apt-get and micromamba
#   --check-tools   only check the versions of the compiler and CMake
#   --check         install nothing; list what is missing and exit with 1
#
# With apt-get, it uses sudo unless it runs as root. When nothing is missing, it ends at once.
set -euo pipefail
# shellcheck source=scripts/lib/portable.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib/portable.sh"
# shellcheck source=scripts/lib/compilers.sh
. "$project_root/scripts/lib/compilers.sh"

# With its folder bin on the PATH, CMake searches here for packages. So no folder in it may have the name of one.
tools=$project_root/build/tools

# `packages` are those of Debian. On other systems, the script looks for `programs` and `headers`. After the colon stands
# their package, as Homebrew calls it.
# make is for the user's own project, because CMake chooses it by default.
packages=(binutils libc6-dev make ninja-build libasio-dev libfmt-dev libxxhash-dev libssl-dev)
programs=(ninja:ninja)
headers=(asio.hpp:asio fmt/format.h:fmt xxhash.h:xxhash openssl/ssl.h:openssl)

purposes=''
is_for() { [[ $purposes == *" $1 "* ]]; }

add() { # purpose...
  local purpose
  for purpose in "$@"; do
    ! is_for "$purpose" || continue
    purposes+=" $purpose "
    case "$purpose" in
      library) ;;
      tools) packages+=(ca-certificates) ;;
      run)
        packages+=(pkg-config libcpp-httplib-dev rapidjson-dev libcli11-dev curl jq procps python3 ca-certificates)
        programs+=(pkg-config:pkgconf curl:curl jq:jq)
        headers+=(httplib.h:cpp-httplib rapidjson/reader.h:rapidjson CLI/CLI.hpp:cli11)
        ;;
      test) add run && packages+=(catch2) programs+=(python3) headers+=(catch2) ;;
      all-programs)
        add test cache
        packages+=(git libbenchmark-dev libsqlite3-dev python3-pytest python3-h11 python3-selenium python3-yaml)
        programs+=(git pytest) headers+=(benchmark/benchmark.h:google-benchmark)
        ;;
      all-tests)
        add lint # which has a test of its own
        packages+=(clang-format shellcheck iproute2 mount e2fsprogs xfsprogs btrfs-progs squashfs-tools systemd-container
          chromium chromium-driver libnss3-tools fish groff-base zsh)
        programs+=(clang-format shellcheck ip:iproute2 setpriv:util-linux chromium chromedriver
          certutil:libnss3-tools fish groff zsh)
        ;;
      cache) packages+=(ccache) programs+=(ccache) ;;
      docs) packages+=(doxygen doxygen-awesome-css python3) programs+=(doxygen python3) ;;
      sanitizers) add all-programs && packages+=(clang-22 lld-22 llvm-22 libclang-rt-22-dev) programs+=(clang++:llvm) ;;
      lint) # The sources for Windows are read with its headers and with libc++.
        add all-programs
        packages+=(clang-22 clang-tidy-22 libc++-22-dev mingw-w64-x86-64-dev flake8 mypy)
        programs+=(clang-tidy:llvm flake8 mypy)
        ;;
      rocksdb) add all-programs && packages+=(librocksdb-dev) ;;
      packages) add run && packages+=(dpkg-dev file patchelf) ;;
      containers) packages+=(git debootstrap systemd-container iproute2 mount) ;;
      cross) add test cache && packages+=(clang-22 libc++-22-dev libc++abi-22-dev) ;;
      platforms) add cross && packages+=(llvm-22 qemu-user wine wine64) ;;
      *) die "unknown option '--$purpose' (see --help)" ;;
    esac
  done
}

check_only=false ends_after_tools=false
for argument in "$@"; do
  case "$argument" in
    --check) check_only=true ;;
    --check-tools) ends_after_tools=true ;;
    -h | --help)
      print_usage
      exit 0
      ;;
    --*) add "${argument#--}" ;;
    *) die "unknown option '$argument' (see --help)" ;;
  esac
done
[ -n "$purposes" ] || add all-tests docs sanitizers rocksdb packages containers

# compiler_fault: prints why the compiler does not fit. It is only asked for its version, because the headers of the
# system may still be missing. cmake/compiler.cmake checks the rest.
compiler_fault() {
  local compiler version oldest=16
  read -r -a compiler <<<"${CXX:-c++}"
  version=$("${compiler[@]}" -dumpversion 2>/dev/null) || { echo "There is no compiler '${compiler[*]}'." && return; }
  case $("${compiler[@]}" --version) in
    Apple*) oldest=0 ;; # whose numbers are not those of clang
    *clang*) oldest=22 ;;
  esac
  [ "${version%%.*}" -ge "$oldest" ] || echo "The compiler $(command -v "${compiler[0]}") has the version $version."
}

cmake_fault() {
  [[ $(cmake --version 2>/dev/null) =~ ([0-9]+)\.([0-9]+)[.0-9]* ]] || { echo "There is no cmake." && return; }
  ((BASH_REMATCH[1] * 100 + BASH_REMATCH[2] >= 404)) || echo "$(command -v cmake) has the version ${BASH_REMATCH[0]}."
}

check_tools() {
  local faults
  faults=$(compiler_fault && cmake_fault)
  [ -z "$faults" ] || die "libraft needs GCC 16 (or clang 22) and CMake 4.4, or newer ones.
$faults
Get them from https://gcc.gnu.org and https://cmake.org/download, and put them first on the PATH.
Or let 'scripts/setup.sh --tools' get them from conda-forge, which needs micromamba (https://mamba.readthedocs.io)."
}

# Each has its own prefix, because that of CMake has an OpenSSL, which the compiler would prefer to the system's.
get_tools() {
  if [ -n "$(compiler_fault)" ]; then
    [ "$(uname)" = Linux ] || die "--tools has a compiler only for Linux"
    echo "setup: getting GCC"
    from_conda_forge create "$tools/gcc" 'gxx>=16'
    wrap_gcc "$tools/gcc/bin/g++" "$tools/bin"
  fi
  if [ -n "$(cmake_fault)" ]; then
    echo "setup: getting CMake"
    from_conda_forge create "$tools/cmake" 'cmake>=4.4'
    mkdir -p "$tools/bin"
    ln -sf ../cmake/bin/{cmake,cpack,ctest} "$tools/bin/"
  fi
}

# A GCC of conda-forge on the PATH would not see the packages that this script installs.
show_system_to_gcc() {
  [[ -z ${CXX:-} && $(c++ -print-sysroot 2>/dev/null) == *-conda-*/sysroot ]] || return 0
  wrap_gcc "$(command -v c++)" "$tools/bin"
}

install_packages() { # package...
  local installed package missing=()
  installed=$(dpkg-query -W -f='${db:Status-Abbrev} ${Package}\n' | sed -n 's/^.i *//p')
  for package in "$@"; do
    grep -qxF "$package" <<<"$installed" || missing+=("$package")
  done
  [ "${#missing[@]}" -gt 0 ] || return 0
  if [ "$check_only" = true ]; then
    echo "setup: missing packages: ${missing[*]}"
    exit 1
  fi
  local apt=(env DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=300)
  if [ "$(id -u)" -ne 0 ]; then
    command -v sudo >/dev/null || die "cannot install packages without root or sudo. Install them as root: ${missing[*]}"
    apt=(sudo "${apt[@]}")
  fi
  echo "setup: installing ${missing[*]}"
  "${apt[@]}" update
  "${apt[@]}" install -y --no-install-recommends "${missing[@]}" >/dev/null
}

# promtool checks the metrics and the alerts. On Debian 12, it is in the package prometheus, which would also start a
# server. So only the program is taken from its package.
get_promtool() {
  local package=prometheus folder
  ! command -v promtool >/dev/null && [ ! -x "$tools/promtool" ] || return 0
  if [ "$check_only" = true ]; then
    echo "setup: missing: promtool"
    exit 1
  fi
  echo "setup: getting promtool"
  mkdir -p "$tools"
  ! apt-cache show promtool >/dev/null 2>&1 || package=promtool
  folder=$(mktemp -d "$tools/prometheus.XXXXXX")
  (cd "$folder" && apt-get -qq -o APT::Sandbox::User=root download "$package" && dpkg-deb -x "$package"_*.deb .) &&
    mv "$folder/usr/bin/promtool" "$tools/"
  rm -rf "$folder"
  [ -x "$tools/promtool" ] || die "cannot get promtool from the package $package"
}

get_conda_package() { # folder, a file of the package, the package and options
  [ ! -e "$tools/$1/$2" ] || return 0
  if [ "$check_only" = true ]; then
    echo "setup: missing: $3 in $tools/$1"
    exit 1
  fi
  echo "setup: getting $3"
  from_conda_forge create "$tools/$1" "${@:3}"
}

# Debian's cross compilers lack C++23. Its cpp-httplib is compiled, and so does not fit other platforms.
get_cross_compilers() {
  get_conda_package cross-headers include/httplib.h cpp-httplib --no-deps
  get_conda_package zig bin/zig 'zig>=0.15'
  get_conda_package windows bin/x86_64-w64-mingw32-g++ 'gxx_impl_win-64>=15'
  ! is_for platforms || get_conda_package aarch64 bin/aarch64-conda-linux-gnu-g++ 'gxx_impl_linux-aarch64>=15'
}

has_header() {
  local folder folders
  IFS=: read -r -a folders <<<"/usr/include:/usr/local/include:${HOMEBREW_PREFIX:-/opt/homebrew}/include:${CPATH:-}"
  for folder in "${folders[@]}"; do
    [ ! -e "$folder/$1" ] || return 0
  done
  return 1
}

install_without_apt() {
  local part missing=() lines=''
  for part in "${programs[@]}"; do
    command -v "${part%:*}" >/dev/null || missing+=("${part#*:}") lines+=$'\n'"  ${part#*:}, for the program ${part%:*}"
  done
  for part in "${headers[@]}"; do
    has_header "${part%:*}" || missing+=("${part#*:}") lines+=$'\n'"  ${part#*:}, for the header <${part%:*}>"
  done
  [ -n "$lines" ] || return 0
  if is_for test || ! command -v brew >/dev/null; then # the tests need Linux
    die "this system has no apt-get. Install these packages with its own package manager:$lines"
  elif [ "$check_only" = true ]; then
    echo "setup: missing packages: ${missing[*]}"
    exit 1
  fi
  echo "setup: installing ${missing[*]}"
  brew install --quiet "${missing[@]}"
}

gets_tools=false
! is_for tools || [ "$check_only" = true ] || gets_tools=true
"$gets_tools" || check_tools
! "$ends_after_tools" || exit 0
if command -v apt-get >/dev/null && command -v dpkg-query >/dev/null; then
  install_packages "${packages[@]}"
  ! is_for cross || get_cross_compilers
  ! is_for all-tests || get_promtool
else
  ! is_for platforms || die "--platforms needs apt-get"
  ! is_for cross || die "--cross needs apt-get"
  install_without_apt
fi
if "$gets_tools"; then get_tools && check_tools; fi
[ "$check_only" = true ] || show_system_to_gcc
