// The samples for human-readable files and messages.
#include <libraft/libraft.hpp>
#include <libraft/storage/json_storage.hpp>
#include <libraft/transport/http_transport.hpp>

int main() {
  libraft::NodeSetup setup;
  setup.make_storage = [] { return libraft::json_storage("data/node-1"); };
  setup.make_transport = [] { return libraft::http_transport({.listen = "127.0.0.1:7000"}); };
  return setup.make_storage() && setup.make_transport() ? 0 : 1;
}
