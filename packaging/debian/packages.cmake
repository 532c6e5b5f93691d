# The Debian packages. scripts/package.sh builds them with LIBRAFT_PACKAGES=ON.
#
#   libraft-cpp0.14       the shared libraries; 0.14 is the version of their interface
#   libraft-cpp-dev       headers, and the packages for CMake and pkg-config
#   libraft-cpp-tools     raftctl and the other programs of libraft/tools
#   libraft-cpp-kvserver  the kvserver as a service
if(NOT (BUILD_SHARED_LIBS AND LIBRAFT_BUILD_READABLE AND LIBRAFT_BUILD_TOOLS AND LIBRAFT_BUILD_EXAMPLES))
  message(FATAL_ERROR "LIBRAFT_PACKAGES needs shared libraries and all parts. Build the packages with scripts/package.sh.")
endif()

set(interface ${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR})
set(DEBIAN_VERSION ${PROJECT_VERSION}-1)

# The components of `cmake --install` that each package contains.
set(components_LIBRARY runtime readable admin testkit)
set(components_DEV dev readable-dev admin-dev testkit-dev)
set(components_TOOLS tools)
set(components_KVSERVER examples kvserver-service)

set(name_LIBRARY libraft-cpp${interface})
set(name_DEV libraft-cpp-dev)
set(name_TOOLS libraft-cpp-tools)
set(name_KVSERVER libraft-cpp-kvserver)

set(section_LIBRARY libs)
set(section_DEV libdevel)
set(section_TOOLS utils)
set(section_KVSERVER database)

# CPack adds the libraries from other packages to these.
set(library "${name_LIBRARY} (= ${DEBIAN_VERSION})")
set(depends_DEV "${library}, libasio-dev (>= 1:1.22), libfmt-dev, libssl-dev")
set(depends_TOOLS "${library}, openssl")
set(depends_KVSERVER "${library}, adduser")
set(CPACK_DEBIAN_KVSERVER_PACKAGE_RECOMMENDS ${name_TOOLS})

# The first line is the summary. Debian's limit is 80 columns.
set(about_libraft "libraft replicates the state of a service to several machines. If one of
them fails, the service continues, and no acknowledged write is lost.
")
set(description_LIBRARY "Raft consensus for C++23 - shared libraries
${about_libraft}
This package contains the shared libraries.")
set(description_DEV "Raft consensus for C++23 - development files
${about_libraft}
This package contains the headers, and packages for CMake and pkg-config.
A program that uses them needs GCC 16 or newer, and C++23.")
set(description_TOOLS "Raft consensus for C++23 - command-line programs
${about_libraft}
This package contains raftctl, which shows and changes a cluster, and programs
that make certificates, and test and measure clusters. It also contains alerts
for Prometheus and a dashboard for Grafana.")
set(description_KVSERVER "replicated key-value store with an HTTP API
A cluster of three nodes stores each write on at least two of them, and keeps
working when one of them fails.

No node starts before /etc/kvserver contains its settings. There are examples
in /usr/share/doc/libraft-cpp-kvserver.")

# Each package needs a copyright file and a changelog.
string(TIMESTAMP DEBIAN_DATE "%a, %d %b %Y %H:%M:%S +0000" UTC)
set(CPACK_PACKAGE_CONTACT "$ENV{DEBFULLNAME} <$ENV{DEBEMAIL}>")
set(work ${PROJECT_BINARY_DIR}/packaging)
configure_file(${CMAKE_CURRENT_LIST_DIR}/changelog.in ${work}/changelog.Debian @ONLY)
execute_process(COMMAND gzip -9nf ${work}/changelog.Debian COMMAND_ERROR_IS_FATAL ANY)
file(READ ${PROJECT_SOURCE_DIR}/LICENSE license)

# If the compiler is newer than Debian's, its runtime comes along, in a folder where no other program looks. Linking it
# statically would give each shared library a copy with its own error categories and its own state.
set(CPACK_LIBRAFT_RUNTIME "")
if(LIBRAFT_RUNTIME)
  set(CPACK_LIBRAFT_RUNTIME ${CMAKE_INSTALL_LIBDIR}/${name_LIBRARY})
  file(MAKE_DIRECTORY ${work}/runtime)
  foreach(file IN ITEMS libstdc++.so.6 libgcc_s.so.1)
    execute_process(COMMAND ${CMAKE_STRIP} --strip-unneeded -o ${work}/runtime/${file} ${LIBRAFT_RUNTIME}/${file}
      COMMAND_ERROR_IS_FATAL ANY)
    install(FILES ${work}/runtime/${file} DESTINATION ${CPACK_LIBRAFT_RUNTIME} COMPONENT runtime)
  endforeach()
  set(license_LIBRARY "
The files in /usr/${CPACK_LIBRAFT_RUNTIME} are the runtime of GCC.
Copyright (C) Free Software Foundation, Inc. Their license is the GNU General
Public License, version 3 (/usr/share/common-licenses/GPL-3), with the GCC
Runtime Library Exception 3.1. Their sources are at https://gcc.gnu.org.
")
endif()
set(CPACK_PRE_BUILD_SCRIPTS ${CMAKE_CURRENT_LIST_DIR}/search_path.cmake)

foreach(package IN ITEMS LIBRARY DEV TOOLS KVSERVER)
  list(GET components_${package} 0 component)
  set(doc_dir ${CMAKE_INSTALL_DATADIR}/doc/${name_${package}})
  file(CONFIGURE OUTPUT ${work}/${package}/copyright CONTENT "@license@@license_${package}@" @ONLY)
  install(FILES ${work}/${package}/copyright DESTINATION ${doc_dir} COMPONENT ${component})
  install(FILES ${work}/changelog.Debian.gz DESTINATION ${doc_dir} COMPONENT ${component})

  foreach(component IN LISTS components_${package})
    list(APPEND CPACK_COMPONENTS_ALL ${component})
    string(TOUPPER ${component} component)
    set(CPACK_COMPONENT_${component}_GROUP ${package})
  endforeach()
  set(CPACK_DEBIAN_${package}_PACKAGE_NAME ${name_${package}})
  set(CPACK_DEBIAN_${package}_PACKAGE_SECTION ${section_${package}})
  set(CPACK_DEBIAN_${package}_PACKAGE_DEPENDS "${depends_${package}}")
  set(CPACK_DEBIAN_${package}_DESCRIPTION "${description_${package}}")
endforeach()

# man_page(program component summary): makes a man page from the help of the program.
function(man_page program component summary)
  set(page ${work}/${program}.1)
  add_custom_command(OUTPUT ${page}.gz
    COMMAND ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/man_page.sh $<TARGET_FILE:${program}> ${summary} > ${page}
    COMMAND gzip -9nf ${page}
    DEPENDS ${program} ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/man_page.sh VERBATIM)
  add_custom_target(${program}_man_page ALL DEPENDS ${page}.gz)
  install(FILES ${page}.gz DESTINATION ${CMAKE_INSTALL_MANDIR}/man1 COMPONENT ${component})
endfunction()
man_page(kvserver examples "run a node of a replicated key-value store")
man_page(raft_bench tools "measure how fast a Raft cluster is")
man_page(raft_linearizability tools "check what the clients of a cluster saw")
man_page(raft_sim tools "simulate Raft clusters with faults")
man_page(raft_wal tools "print and verify the log of a Raft node")
configure_file(${PROJECT_SOURCE_DIR}/scripts/make-certificates.sh ${work}/raft-make-certificates COPYONLY)
add_executable(raft-make-certificates IMPORTED)
set_target_properties(raft-make-certificates PROPERTIES IMPORTED_LOCATION ${work}/raft-make-certificates)
man_page(raft-make-certificates tools "make certificates for the nodes of a Raft cluster")
install(CODE "execute_process(COMMAND gzip -9nf \$ENV{DESTDIR}/usr/share/man/man1/raftctl.1 COMMAND_ERROR_IS_FATAL ANY)"
  COMPONENT tools)

install(FILES ${CMAKE_CURRENT_LIST_DIR}/kvserver@.service DESTINATION lib/systemd/system COMPONENT kvserver-service)
install(DIRECTORY ${CMAKE_CURRENT_LIST_DIR}/examples DESTINATION ${CMAKE_INSTALL_DATADIR}/doc/${name_KVSERVER}
  COMPONENT kvserver-service)
install(DIRECTORY DESTINATION /etc/kvserver COMPONENT kvserver-service)
set(CPACK_DEBIAN_KVSERVER_PACKAGE_CONTROL_EXTRA
  ${CMAKE_CURRENT_LIST_DIR}/postinst ${CMAKE_CURRENT_LIST_DIR}/prerm ${CMAKE_CURRENT_LIST_DIR}/postrm)

# lintian also wants no calls of ldconfig in the scripts, but CPack adds them.
set(CPACK_DEBIAN_LIBRARY_PACKAGE_CONTROL_EXTRA ${CMAKE_CURRENT_LIST_DIR}/triggers)

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "")  # the descriptions above begin with their summaries
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_COMPONENTS_GROUPING ONE_PER_GROUP)
set(CPACK_PACKAGE_DIRECTORY ${PROJECT_BINARY_DIR}/deb)
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_SET_DESTDIR ON)  # otherwise, CPack would install /etc/kvserver on this machine
set(CPACK_STRIP_FILES ON)
set(CPACK_DEBIAN_PACKAGE_RELEASE 1)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS ON)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS_PRIVATE_DIRS ${work}/runtime ${PROJECT_BINARY_DIR}/libraft
  ${PROJECT_BINARY_DIR}/libraft/readable ${PROJECT_BINARY_DIR}/libraft/http ${PROJECT_BINARY_DIR}/libraft/admin
  ${PROJECT_BINARY_DIR}/libraft/testkit)
include(CPack)
