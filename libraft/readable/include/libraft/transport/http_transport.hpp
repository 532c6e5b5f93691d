// A transport that sends JSON over HTTP. You can read the messages, and send your own with curl.
#pragma once

#include <libraft/export.hpp>
#include <libraft/http/http_server.hpp>
#include <libraft/http/node_names.hpp>
#include <libraft/transport.hpp>

#include <cstdint>
#include <memory>
#include <string>

namespace libraft {

/// @addtogroup readable
/// @{

/// The options of http_transport().
struct HttpOptions {
  /// The address on which this node receives messages, for example "10.0.0.1:7000" or "[::1]:7000".
  std::string listen = {};
  /// Receives the messages instead of `listen`, so that your program can serve other paths on the same port. Create it
  /// with http_transport_server(). Start it before the node, and stop it before you destroy the node.
  http::HttpServer* server = nullptr;
  /// The names of the nodes, which the messages then show instead of the ids. The messages also carry the display name
  /// and the client URL of their sender. The transport stores those of the peers here.
  std::shared_ptr<http::NodeNames> names = nullptr;
  /// Allows an address in `listen` that other machines can reach. The connections are neither encrypted nor
  /// authenticated, so anyone who can connect to it controls the cluster.
  bool allow_insecure = false;
};

/// Creates a transport that sends messages as JSON over HTTP.
///
/// ```cpp
/// components.transport = libraft::http_transport({.listen = "127.0.0.1:7000"});
/// ```
///
/// It finds a peer by `Peer::address`: "10.0.0.2:7000" or "http://10.0.0.2:7000". It posts each request to the peer,
/// and the answer carries the reply. Votes and heartbeats never wait behind entries and snapshots, because they use
/// other connections. docs/internals/formats.md describes the messages.
[[nodiscard]] LIBRAFT_EXPORT std::unique_ptr<Transport> http_transport(HttpOptions options);

/// Returns the options of a server that can receive messages. See HttpOptions::server.
[[nodiscard]] LIBRAFT_EXPORT http::HttpServerOptions http_transport_server(std::string address, std::uint16_t port);

/// @}

}  // namespace libraft
