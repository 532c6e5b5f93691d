"""Builds the library for Conan 2. It needs CMake 4.4 on the PATH. In the project's folder, run:

    conan create packaging/conan --build=missing -s compiler.cppstd=23

tests/install/package_managers_test.sh runs it with the system's packages instead of those of Conan Center.
"""
import os

from conan import ConanFile
from conan.errors import ConanInvalidConfiguration
from conan.tools.build import check_min_cppstd, cross_building
from conan.tools.cmake import CMake, cmake_layout
from conan.tools.files import copy
from conan.tools.scm import Version

PARTS = ("READABLE", "TESTKIT", "TOOLS", "EXAMPLES", "TESTS", "BENCHMARKS")


class Libraft(ConanFile):
    name = "libraft-cpp"
    version = "0.14.0"
    description = "Raft consensus for C++23"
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
        self.requires("openssl/[>=3]")
        self.requires("xxhash/[>=0.8]")

    def validate(self):
        check_min_cppstd(self, 23)
        compilers = {"gcc": 15, "clang": 20} if cross_building(self) else {"gcc": 16, "clang": 22}
        oldest = compilers.get(str(self.settings.compiler), 0)
        if Version(self.settings.compiler.version) < oldest:
            raise ConanInvalidConfiguration(f"libraft needs {self.settings.compiler} {oldest} or newer")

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
