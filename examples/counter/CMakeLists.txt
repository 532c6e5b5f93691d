# The first program of the README.
add_executable(counter main.cpp)
target_link_libraries(counter PRIVATE libraft::libraft)
libraft_warnings(counter)
