"""Stands in for a recipe of Conan Center: gives a package of the system the CMake names that the real recipe has."""
import os
import shutil

from conan import ConanFile  # type: ignore

HEADERS = {"asio": ["asio", "asio.hpp"], "fmt": ["fmt"], "xxhash": ["xxhash.h"]}


class SystemPackage(ConanFile):  # type: ignore
    package_type = "library"
    options = {"shared": [False]}
    default_options = {"shared": False}

    def package(self) -> None:
        include = os.path.join(self.package_folder, "include")
        os.makedirs(include)
        for name in HEADERS.get(self.name, []):
            source = os.path.join("/usr/include", name)
            if os.path.isdir(source):
                shutil.copytree(source, os.path.join(include, name))
            else:
                shutil.copy(source, include)

    def package_info(self) -> None:
        self.cpp_info.libdirs = []
        if self.name == "fmt":
            self.cpp_info.system_libs = ["fmt"]
        if self.name == "openssl":
            self.cpp_info.set_property("cmake_file_name", "OpenSSL")
            for component, target in (("ssl", "OpenSSL::SSL"), ("crypto", "OpenSSL::Crypto")):
                self.cpp_info.components[component].system_libs = [component]
                self.cpp_info.components[component].libdirs = []
                self.cpp_info.components[component].set_property("cmake_target_name", target)
            self.cpp_info.components["ssl"].requires = ["crypto"]
