"""Builds the library for Conan 2. In the project's folder, run: conan create packaging/conan --build=missing

tests/install/package_managers_test.sh runs it with the system's packages instead of those of Conan Center.
"""
import os

from conan import ConanFile
from conan.tools.cmake import CMake, cmake_layout
from conan.tools.files import copy

PARTS = ("READABLE", "TESTKIT", "TOOLS", "EXAMPLES", "TESTS", "BENCHMARKS")


class Libraft(ConanFile):
    name = "libraft-cpp"
    version = "0.13.0"
    description = "Raft consensus for C++20"
    license = "MIT"
    package_type = "library"
    settings = "os", "arch", "compiler", "build_type"
    options = {"shared": [True, False]}
    default_options = {"shared": False}
    generators = "CMakeDeps", "CMakeToolchain"

    def export_sources(self):
        project = os.path.join(self.recipe_folder, "..", "..")
        for pattern in ("CMakeLists.txt", "LICENSE", "cmake/*", "libraft/*"):
            copy(self, pattern, src=project, dst=self.export_sources_folder)

    def requirements(self):
        self.requires("asio/[>=1.22]", transitive_headers=True)
        self.requires("fmt/[>=9]")
        self.requires("openssl/[>=3 <4]")
        self.requires("xxhash/[>=0.8]")

    def layout(self):
        cmake_layout(self)

    def build(self):
        cmake = CMake(self)
        cmake.configure(variables={f"LIBRAFT_BUILD_{part}": "OFF" for part in PARTS})
        cmake.build()

    def package(self):
        CMake(self).install()
        copy(self, "LICENSE", src=self.source_folder, dst=os.path.join(self.package_folder, "licenses"))

    def package_info(self):
        # The package has its own files for CMake, which define the target libraft::libraft.
        self.cpp_info.set_property("cmake_find_mode", "none")
        self.cpp_info.builddirs = ["lib/cmake/libraft"]
        self.cpp_info.libs = ["raft-cpp", "raft-cpp-core"]
        self.cpp_info.defines = ["ASIO_STANDALONE"]
        if self.settings.os == "Windows":
            self.cpp_info.system_libs = ["ws2_32", "mswsock"]
        elif self.settings.os in ("Linux", "FreeBSD"):
            self.cpp_info.system_libs = ["pthread"]
