# The HTTP server, strict JSON and the names of nodes. Services use them for the admin endpoints and their own API.
libraft_find_rapidjson()
libraft_optimize(2)

if(LIBRAFT_TLS)
  set(tls http/tls)
else()
  set(tls http/no_tls)
endif()
libraft_library(libraft_http OUTPUT_NAME raft-cpp-http EXPORT_NAME http DIRS json http ${tls})
target_link_libraries(libraft_http PUBLIC libraft PRIVATE $<BUILD_INTERFACE:libraft_rapidjson> fmt::fmt)
if(LIBRAFT_TLS)
  target_link_libraries(libraft_http PRIVATE OpenSSL::SSL)
endif()
