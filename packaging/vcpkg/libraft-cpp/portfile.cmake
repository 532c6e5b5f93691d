# Not tested, because the project's test machines cannot download from vcpkg.
# A port of the library for vcpkg. It needs GCC 16 or clang 22, and CMake 4.4. Install it from the project's folder:
#
#   vcpkg install libraft-cpp --overlay-ports=packaging/vcpkg
get_filename_component(SOURCE_PATH "${CURRENT_PORT_DIR}/../../.." ABSOLUTE)

vcpkg_cmake_configure(SOURCE_PATH "${SOURCE_PATH}" OPTIONS
  -DLIBRAFT_BUILD_READABLE=OFF -DLIBRAFT_BUILD_TESTKIT=OFF -DLIBRAFT_BUILD_TOOLS=OFF
  -DLIBRAFT_BUILD_EXAMPLES=OFF -DLIBRAFT_BUILD_TESTS=OFF -DLIBRAFT_BUILD_BENCHMARKS=OFF)
vcpkg_cmake_install()
vcpkg_cmake_config_fixup(PACKAGE_NAME libraft CONFIG_PATH lib/cmake/libraft)
vcpkg_fixup_pkgconfig()
file(REMOVE_RECURSE "${CURRENT_PACKAGES_DIR}/debug/include")
vcpkg_install_copyright(FILE_LIST "${SOURCE_PATH}/LICENSE")
