# Adapters with human-readable files and messages, for learning and debugging: a storage on JSON files and a transport
# over HTTP. ClusterSearch is here too, because it needs the same HTTP client.
libraft_optimize(2)

libraft_library(libraft_readable OUTPUT_NAME raft-cpp-readable EXPORT_NAME readable
  DIRS schema json_storage http_transport)
target_include_directories(libraft_readable PRIVATE ${PROJECT_SOURCE_DIR}/libraft/http/src)
target_link_libraries(libraft_readable PUBLIC libraft_http PRIVATE httplib::httplib fmt::fmt)
