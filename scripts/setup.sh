#!/usr/bin/env bash
# Installs the packages that libraft needs, with apt-get or Homebrew. On other systems it names what is missing.
#
# Usage: scripts/setup.sh [--library | --run | --cross | --platforms] [--check]
#   (no option)  everything for work on libraft itself: tests, sanitizers, linters, documentation, a browser
#   --library    only what building the library needs
#   --run        only what building and running the kvserver and the tools needs
#   --cross      the library's packages, and compilers for libc++, 32 bits and Windows; needs apt-get
#   --platforms  all that scripts/platforms.sh needs, with qemu, Wine and zig; needs apt-get and micromamba
#   --check      install nothing; list what is missing and exit with 1
#
# With apt-get, it uses sudo unless it runs as root. When nothing is missing, it ends at once.
set -euo pipefail
# shellcheck source=scripts/lib/portable.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib/portable.sh"
# shellcheck source=scripts/lib/debian.sh
. "$project_root/scripts/lib/debian.sh"

packages=(g++ cmake ninja-build ccache pkg-config libasio-dev libcpp-httplib-dev rapidjson-dev libfmt-dev
  libcli11-dev libxxhash-dev libssl-dev dpkg-dev file curl jq procps ca-certificates)
# The tests of upgrades build release 0.1.0, whose kvserver needs spdlog.
test_packages=(git catch2 libbenchmark-dev libsqlite3-dev clang lld llvm clang-format doxygen doxygen-awesome-css shellcheck
  clang-tidy-22 python3 python3-pytest python3-h11 python3-selenium python3-yaml flake8 mypy iproute2 mount debootstrap
  e2fsprogs xfsprogs btrfs-progs squashfs-tools systemd-container chromium chromium-driver fish groff-base zsh
  libspdlog-dev librocksdb-dev)
cross_packages=(g++-arm-linux-gnueabihf g++-mingw-w64-x86-64-posix)
platform_packages=(catch2 llvm g++-aarch64-linux-gnu qemu-user wine wine64)

# On other systems: a program or header, and after the colon its package, as Homebrew calls it.
programs=(c++:llvm cmake:cmake ninja:ninja pkg-config:pkgconf curl:curl jq:jq)
headers=(asio.hpp:asio httplib.h:cpp-httplib rapidjson/reader.h:rapidjson fmt/format.h:fmt CLI/CLI.hpp:cli11
  xxhash.h:xxhash openssl/ssl.h:openssl)
test_programs=(git ccache clang++:llvm clang-format clang-tidy:llvm doxygen shellcheck python3 pytest flake8 mypy
  ip:iproute2 setpriv:util-linux chromium chromedriver fish groff zsh)
test_headers=(catch2 benchmark/benchmark.h:google-benchmark spdlog/spdlog.h:spdlog)

check_only=false
for_tests=true
toolchains=''
for argument in "$@"; do
  case "$argument" in
    --run) for_tests=false ;;
    --library | --cross)
      [ "$argument" = --library ] || toolchains=cross
      for_tests=false
      packages=(g++ cmake ninja-build libasio-dev libfmt-dev libxxhash-dev libssl-dev)
      programs=(c++:llvm cmake:cmake ninja:ninja)
      headers=(asio.hpp:asio fmt/format.h:fmt xxhash.h:xxhash openssl/ssl.h:openssl)
      ;;
    --platforms) for_tests=false toolchains=platforms ;;
    --check) check_only=true ;;
    -h | --help)
      print_usage
      exit 0
      ;;
    *) die "unknown option '$argument' (see --help)" ;;
  esac
done
if [ "$for_tests" = true ]; then
  packages+=("${test_packages[@]}")
  programs+=("${test_programs[@]}")
  headers+=("${test_headers[@]}")
fi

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

# Some releases package clang's sanitizers separately, with the version of clang in the name.
install_sanitizers() {
  local version
  [ -z "$(find "$(clang -print-resource-dir)/" -name 'libclang_rt.asan*.a' -print -quit)" ] || return 0
  version=$(clang -dumpversion)
  install_packages "libclang-rt-${version%%.*}-dev"
}

# promtool checks the metrics and the alerts. On Debian 12, it is in the package prometheus, which would also start a
# server. So only the program is taken from its package.
get_promtool() {
  local tools=$project_root/build/tools package=prometheus folder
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

# Debian has no zig, and only a compiled cpp-httplib, which does not fit other platforms.
get_conda_packages() {
  local prefix=$project_root/build/tools/conda
  [ ! -x "$prefix/bin/zig" ] || [ ! -e "$prefix/include/httplib.h" ] || return 0
  if [ "$check_only" = true ]; then
    echo "setup: missing: zig and cpp-httplib in $prefix"
    exit 1
  fi
  command -v micromamba >/dev/null || die "needs micromamba, to get zig and cpp-httplib from conda-forge"
  echo "setup: getting zig and cpp-httplib"
  micromamba create --yes --quiet --prefix "$prefix" --channel conda-forge zig=0.15 cpp-httplib >/dev/null
}

install_toolchains() {
  local version
  version=$(libcxx_version)
  install_packages "${cross_packages[@]}" "clang-$version" "libc++-$version-dev" "libc++abi-$version-dev"
  [ "$toolchains" = platforms ] || return 0
  install_packages "${platform_packages[@]}"
  get_conda_packages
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
  if [ "$for_tests" = true ] || ! command -v brew >/dev/null; then # the tests need Linux
    die "this system has no apt-get. Install these packages with its own package manager:$lines"
  elif [ "$check_only" = true ]; then
    echo "setup: missing packages: ${missing[*]}"
    exit 1
  fi
  echo "setup: installing ${missing[*]}"
  brew install --quiet "${missing[@]}"
}

if command -v apt-get >/dev/null && command -v dpkg-query >/dev/null; then
  install_packages "${packages[@]}"
  [ -z "$toolchains" ] || install_toolchains
  if [ "$for_tests" = true ]; then
    install_sanitizers
    get_promtool
  fi
else
  [ -z "$toolchains" ] || die "--$toolchains needs apt-get"
  install_without_apt
fi
