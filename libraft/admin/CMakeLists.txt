# Pages about a node for administrators, monitoring and tools. They need no server of their own.
libraft_library(libraft_admin OUTPUT_NAME raft-cpp-admin EXPORT_NAME admin DIRS admin)
set(live_view ${CMAKE_CURRENT_SOURCE_DIR}/src/admin/live_view.html)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${live_view})
file(READ ${live_view} LIVE_VIEW)
configure_file(src/admin/live_view.cpp.in live_view.cpp @ONLY)
target_sources(libraft_admin PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/live_view.cpp)
target_include_directories(libraft_admin PRIVATE ${PROJECT_SOURCE_DIR}/libraft/http/src)
target_link_libraries(libraft_admin PUBLIC libraft_http PRIVATE fmt::fmt)
