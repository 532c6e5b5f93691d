# Pages about a node for administrators, monitoring and tools. They need no server of their own.
libraft_optimize(1)
libraft_library(libraft_admin OUTPUT_NAME raft-cpp-admin EXPORT_NAME admin DIRS admin)
# Each file becomes a variable with its name, which the later ones may use.
foreach(page IN ITEMS page_style.css page_script.js live_view.html host_view.html)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS src/admin/${page})
  file(READ src/admin/${page} text)
  get_filename_component(name ${page} NAME_WE)
  string(TOUPPER ${name} name)
  string(CONFIGURE "${text}" ${name} @ONLY)
endforeach()
# MSVC limits a string literal to 16380 bytes, but joins adjacent ones. So each line gets its own.
foreach(page IN ITEMS LIVE_VIEW HOST_VIEW)
  string(REPLACE "\n" "\n)html\" R\"html(" ${page} "${${page}}")
endforeach()
configure_file(src/admin/live_view.cpp.in live_view.cpp @ONLY)
target_sources(libraft_admin PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/live_view.cpp)
target_include_directories(libraft_admin PRIVATE ${PROJECT_SOURCE_DIR}/libraft/http/src
                                                 ${PROJECT_SOURCE_DIR}/libraft/src)
target_compile_definitions(libraft_admin PRIVATE LIBRAFT_VERSION="${PROJECT_VERSION}")
target_link_libraries(libraft_admin PUBLIC libraft_http PRIVATE fmt::fmt)
