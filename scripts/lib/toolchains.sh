# shellcheck shell=bash disable=SC2034,SC2154  # variables are shared with the calling script
# The compiler and the emulator of each platform. Source common.sh and compilers.sh first.

platforms_folder=$project_root/build/platforms
package_headers=$platforms_folder/include
tools=$project_root/build/tools
export ZIG_GLOBAL_CACHE_DIR=$platforms_folder/zig ZIG_LOCAL_CACHE_DIR=$platforms_folder/zig
export WINEPREFIX=$platforms_folder/wine WINEDEBUG=-all,err+virtual WINEDLLOVERRIDES='mscoree,mshtml,winemenubuilder.exe='

# link_package_headers: makes a folder with the headers of our packages, and without those of this system.
link_package_headers() {
  mkdir -p "$package_headers"
  ln -sf /usr/include/{asio,asio.hpp,fmt,xxhash.h,rapidjson,CLI,catch2} "$tools/cross-headers/include/httplib.h" "$package_headers/"
}

# use_toolchain PLATFORM: sets `system` and `processor` as CMake calls them, and the commands `compiler` and `emulator`.
# The system is empty if the programs run here without an emulator.
use_toolchain() {
  # zig would keep the function std::unexpected of C++14, whose name a class of C++23 has taken.
  local zig=("$tools/zig/bin/zig" c++ -g0 -fno-sanitize=undefined -U_LIBCPP_ENABLE_CXX17_REMOVED_UNEXPECTED_FUNCTIONS -target)
  system=Linux emulator=()
  case "$1" in
    libc++) system='' compiler=(clang++-22 -stdlib=libc++) ;;
    no-exceptions) system='' compiler=(g++) ;;
    aarch64)
      processor=aarch64 compiler=("$tools/aarch64/bin/aarch64-conda-linux-gnu-g++")
      emulator=(qemu-aarch64 -L "$("${compiler[@]}" -print-sysroot)"
        -E "LD_LIBRARY_PATH=$(dirname "$("${compiler[@]}" -print-file-name=libstdc++.so.6)")")
      ;;
    arm) processor=arm compiler=("${zig[@]}" arm-linux-gnueabihf) ;;
    powerpc) processor=ppc compiler=("${zig[@]}" powerpc-linux-musleabihf) emulator=(qemu-ppc) ;;
    macos) system=Darwin processor=arm64 compiler=("${zig[@]}" aarch64-macos) ;;
    freebsd) system=FreeBSD processor=amd64 compiler=("${zig[@]}" x86_64-freebsd) ;;
    windows | windows-dll)
      # Debian's Wine has no preloader, so a random layout of memory could take an address that Windows needs.
      system=Windows processor=AMD64 compiler=("$tools/windows/bin/x86_64-w64-mingw32-g++") emulator=(setarch -R wine)
      WINEPATH=$(dirname "$("${compiler[@]}" -print-file-name=libstdc++-6.dll)")
      export WINEPATH LC_ALL=C.UTF-8 # in which Wine reads names and arguments
      ;;
    *) die "unknown platform '$1' (see --help)" ;;
  esac
}

as_cmake_list() { (IFS=';' && echo "$*"); }

# configure_platform PLATFORM CMAKE-OPTION...: configures build/platforms/PLATFORM with its toolchain.
configure_platform() {
  local options=(-DCMAKE_CXX_COMPILER="$(as_cmake_list "${compiler[@]}")")
  if [ -n "$system" ]; then # OpenSSL and SQLite are not built for other platforms
    options+=(-DCMAKE_SYSTEM_NAME="$system" -DCMAKE_SYSTEM_PROCESSOR="$processor"
      -DCMAKE_DISABLE_FIND_PACKAGE_OpenSSL=ON -DCMAKE_DISABLE_FIND_PACKAGE_SQLite3=ON
      -DCMAKE_CROSSCOMPILING_EMULATOR="$(as_cmake_list bash "$project_root/tests/platforms/emulate.sh" "$1" "${emulator[@]}")")
  fi
  if [[ ${compiler[0]} == */zig ]]; then # which has a cache of its own
    options+=(-DCMAKE_AR="$(command -v llvm-ar-22)" -DCMAKE_RANLIB="$(command -v llvm-ranlib-22)"
      -DCMAKE_INSTALL_NAME_TOOL="$(command -v llvm-install-name-tool-22)" -DLIBRAFT_PRECOMPILE_HEADERS=OFF)
  else
    options+=(-DCMAKE_CXX_COMPILER_LAUNCHER=ccache)
  fi
  # The shared library of Debian 12 is that of libc++ 19, which lacks functions that the headers of 22 call.
  [ "$1" != libc++ ] || options+=(-DCMAKE_EXE_LINKER_FLAGS=-static-libstdc++)
  [ "$system" != Windows ] || options+=(-DCMAKE_RC_COMPILER="$tools/windows/bin/x86_64-w64-mingw32-windres")
  cmake -S "$project_root" -B "$platforms_folder/$1" -G Ninja --no-warn-unused-cli -DCMAKE_BUILD_TYPE=None \
    -DCMAKE_PROJECT_INCLUDE="$project_root/tests/platforms/packages.cmake" -DPACKAGE_HEADERS="$package_headers" \
    -DLIBRAFT_WERROR=ON -DLIBRAFT_INSTALL=OFF \
    -DLIBRAFT_BUILD_BENCHMARKS=OFF "${options[@]}" "${@:2}"
}
