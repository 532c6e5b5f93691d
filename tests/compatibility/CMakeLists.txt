# released_api.cpp describes the public API of release 0.1.0. It is only compiled: the build fails if a change would break
# a program of that release. See "Compatibility" in CONTRIBUTING.md.
if(NOT TARGET libraft_readable)
  return()
endif()

add_library(released_api OBJECT released_api.cpp)
target_link_libraries(released_api PRIVATE libraft::admin libraft::testkit)
set_target_properties(released_api PROPERTIES CXX_EXTENSIONS OFF)
libraft_warnings(released_api)
target_compile_options(released_api PRIVATE
  -O0 -Werror=switch -Werror=narrowing -Werror=missing-field-initializers -Wno-invalid-offsetof)
