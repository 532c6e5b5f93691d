#!/usr/bin/env bash
# Installs the packages that libraft needs, with apt-get or Homebrew. On other systems it names what is missing.
#
# Usage: scripts/setup.sh [PURPOSE...] [--check]
#   --library       build the library
#   --run           also build and run the kvserver, the admin endpoints and the tools
#   --test          also run scripts/test.sh
#   --all-programs  also build all other tests, the examples and the benchmarks
#   --all-tests     also run these tests, some of them in a browser
#   --cache         cache the results of the compiler
#   --docs          build the website
#   --sanitizers    build with clang and its sanitizers
#   --lint          run the linters
#   --rocksdb       test a state in RocksDB
#   --old-releases  build earlier releases
#   --packages      build the Debian packages
#   --containers    test in a bare Debian system
#   (no purpose)    all of the above
#   --cross         compile with g++ 12, and for libc++, 32 bits and Windows; needs apt-get
#   --platforms     run scripts/platforms.sh, with qemu, Wine and zig; needs apt-get and micromamba
#   --check         install nothing; list what is missing and exit with 1
#
# With apt-get, it uses sudo unless it runs as root. When nothing is missing, it ends at once.
set -euo pipefail
# shellcheck source=scripts/lib/portable.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib/portable.sh"
# shellcheck source=scripts/lib/debian.sh
. "$project_root/scripts/lib/debian.sh"

cross_packages=(g++-12 g++-arm-linux-gnueabihf g++-mingw-w64-x86-64-posix)
platform_packages=(llvm g++-aarch64-linux-gnu qemu-user wine wine64)

# `packages` are those of Debian. On other systems, the script looks for `programs` and `headers`. After the colon stands
# their package, as Homebrew calls it.
# make is for the user's own project, because CMake chooses it by default.
packages=(g++ cmake make ninja-build libasio-dev libfmt-dev libxxhash-dev libssl-dev)
programs=(c++:llvm cmake:cmake ninja:ninja)
headers=(asio.hpp:asio fmt/format.h:fmt xxhash.h:xxhash openssl/ssl.h:openssl)

purposes=''
is_for() { [[ $purposes == *" $1 "* ]]; }

add() { # purpose...
  local purpose
  for purpose in "$@"; do
    ! is_for "$purpose" || continue
    purposes+=" $purpose "
    case "$purpose" in
      library | cross) ;;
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
          chromium chromium-driver fish groff-base zsh)
        programs+=(clang-format shellcheck ip:iproute2 setpriv:util-linux chromium chromedriver fish groff zsh)
        ;;
      cache) packages+=(ccache) programs+=(ccache) ;;
      docs) packages+=(doxygen doxygen-awesome-css python3) programs+=(doxygen python3) ;;
      sanitizers) add all-programs && packages+=(clang lld llvm) programs+=(clang++:llvm) ;;
      lint) add all-programs && packages+=(clang clang-tidy-22 flake8 mypy) programs+=(clang-tidy:llvm flake8 mypy) ;;
      rocksdb) add all-programs && packages+=(librocksdb-dev) ;;
      old-releases) add all-programs && packages+=(libspdlog-dev) headers+=(spdlog/spdlog.h:spdlog) ;; # for 0.1.0
      packages) add run && packages+=(dpkg-dev file) ;;
      containers) packages+=(git debootstrap systemd-container iproute2 mount) ;;
      platforms) add cross test cache ;;
      *) die "unknown option '--$purpose' (see --help)" ;;
    esac
  done
}

check_only=false
for argument in "$@"; do
  case "$argument" in
    --check) check_only=true ;;
    -h | --help)
      print_usage
      exit 0
      ;;
    --*) add "${argument#--}" ;;
    *) die "unknown option '$argument' (see --help)" ;;
  esac
done
[ -n "$purposes" ] || add all-tests docs sanitizers rocksdb old-releases packages containers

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
  is_for platforms || return 0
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
  if is_for test || ! command -v brew >/dev/null; then # the tests need Linux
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
  ! is_for cross || install_toolchains
  ! is_for sanitizers || install_sanitizers
  ! is_for all-tests || get_promtool
else
  ! is_for platforms || die "--platforms needs apt-get"
  ! is_for cross || die "--cross needs apt-get"
  install_without_apt
fi
