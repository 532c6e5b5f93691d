// The samples for human-readable files and messages.
#include <libraft/libraft.hpp>
#include <libraft/storage/json_storage.hpp>
#include <libraft/transport/http_transport.hpp>

int main() {
  libraft::Components components;
  // sample: json storage
  components.storage = libraft::json_storage("data/node-1");
  // end of sample
  // sample: http transport
  components.transport = libraft::http_transport({.listen = "127.0.0.1:7000"});
  // end of sample
  return components.storage && components.transport ? 0 : 1;
}
