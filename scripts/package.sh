#!/usr/bin/env bash
# Builds the Debian packages in build/packages/deb.
#
# Usage: scripts/package.sh [--test]
#   --test  also install, run and purge them on a clean Debian; needs root
#
# The variables DEBFULLNAME and DEBEMAIL set the maintainer of the packages.
set -euo pipefail
# shellcheck source=scripts/lib/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
cd "$project_root"

case "${1:-}" in
  '' | --test) ;;
  -h | --help)
    print_usage
    exit 0
    ;;
  *) die "unknown option '$1' (see --help)" ;;
esac
bash scripts/setup.sh --packages
need_programs cpack dpkg-buildflags file patchelf

export DEBFULLNAME=${DEBFULLNAME:-libraft authors} DEBEMAIL=${DEBEMAIL:-$(id -un)@$(uname -n)}
# The compiler and linker options of Debian, without debug information.
export DEB_BUILD_MAINT_OPTIONS=hardening=+all DEB_CXXFLAGS_STRIP=-g
CXXFLAGS="$(dpkg-buildflags --get CXXFLAGS) $(dpkg-buildflags --get CPPFLAGS)"
LDFLAGS=$(dpkg-buildflags --get LDFLAGS)
export CXXFLAGS LDFLAGS

build=build/packages
options=()
! command -v ccache >/dev/null || options+=(-DCMAKE_CXX_COMPILER_LAUNCHER=ccache)
cmake -S . -B "$build" -G Ninja "${options[@]}" -DCMAKE_BUILD_TYPE=Release -DBUILD_SHARED_LIBS=ON \
  -DCMAKE_INSTALL_PREFIX=/usr -DCMAKE_SKIP_INSTALL_RPATH=ON -DLIBRAFT_PACKAGES=ON \
  -DLIBRAFT_ZSH_COMPLETIONS_DIR=share/zsh/vendor-completions -DLIBRAFT_BUILD_TESTS=OFF -DLIBRAFT_BUILD_BENCHMARKS=OFF
cmake --build "$build"
rm -rf "$build/deb"
(cd "$build" && cpack)
rm -rf "$build/deb/_CPack_Packages"
bash tests/install/packages_start.sh "$build/deb"

[ "${1:-}" != --test ] || bash tests/install/packages_test.sh "$build/deb"
