add_executable(lock_service main.cpp)
target_link_libraries(lock_service PRIVATE libraft::admin)
libraft_warnings(lock_service)
