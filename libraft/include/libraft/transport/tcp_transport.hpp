// tcp_transport: connects the nodes of a cluster over TCP, with or without TLS.
#pragma once

#include <libraft/export.hpp>
#include <libraft/tls.hpp>
#include <libraft/transport.hpp>
#include <libraft/types.hpp>

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace libraft {

/// @addtogroup run_a_node
/// @{

/// The options of tcp_transport(). You must set `listen`.
struct TcpOptions {
  /// The address on which this node listens for its peers, such as "10.0.0.1:7000" or "[::1]:7000". With port 0, the
  /// system chooses a port, and the node logs it.
  std::string listen = {};
  /// Encrypts all connections with TLS 1.3 and accepts only nodes with a valid certificate. See
  /// docs/using/transport.md.
  std::optional<TlsFiles> tls = {};
  /// Allows connections to and from other machines without TLS. Set it only in a trusted network, because anyone who
  /// can send messages to a node can destroy its data.
  ///
  /// Without this option and without TLS, the transport uses only loopback addresses, such as 127.0.0.1.
  bool allow_insecure = false;
  /// The name that the certificate of a node must contain as a DNS name. The default is the id as a decimal number.
  std::function<std::string(NodeId)> certificate_name = {};

  /// A text that this node sends to its peers, for example the address on which your service accepts clients. At most
  /// 4096 bytes.
  std::string greeting = {};
  /// Receives the greeting of a peer at each new connection, on a thread of the transport. It must not block.
  std::function<void(NodeId peer, std::string_view greeting)> on_greeting = {};

  /// Closes a connection if the peer is silent for this long. The limit also applies while the connection is made.
  ///
  /// With 3 s, a short interruption of the network does not cost a connection.
  Duration silence_max = std::chrono::seconds(3);
  /// The maximum size in bytes of the commands or the snapshot data in one message. Use the same value on all nodes.
  ///
  /// 16 MiB is far above the messages of a node with default options. It limits the memory that a peer can claim.
  std::size_t message_bytes_max = 16u << 20;
  /// The maximum size in bytes of the messages that wait for one connection. Beyond it, messages are dropped.
  ///
  /// 64 MiB has room for all entries that a leader has in flight to one follower.
  std::size_t queue_bytes_max = 64u << 20;
  /// The maximum number of connections that other nodes can open to this node. Each node opens two. Those of
  /// the members that this node knows do not count, nor do the further ones of a host with several workers.
  std::size_t incoming_connections_max = 256;

  /// Decides about a peer whose certificate lacks the name that `certificate_name` returns. It gets each DNS name of
  /// the certificate, and returns true if that is the name of `peer`. It runs on a thread of the transport.
  ///
  /// A node does not know the members that joined while it was down. With this function, one of them can be its leader.
  std::function<bool(NodeId peer, std::string_view name)> is_name_of = {};
};

/// Creates a transport that connects this node with its peers over TCP.
///
/// ```cpp
/// components.transport = libraft::tcp_transport({.listen = "10.0.0.1:7000", .tls = tls});
/// ```
///
/// `Peer::address` of each member is the host and the port on which it listens, such as "10.0.0.2:7000" or
/// "raft-2.example.com:7000". The transport looks up a name again at each attempt to connect, and uses the last result
/// meanwhile. It tries the addresses of a name side by side (RFC 8305).
///
/// Votes, heartbeats and replies never wait behind entries or snapshots, because entries and snapshots use a separate
/// connection.
///
/// If an option is invalid, `start` returns `errc::invalid_options`, and `error_detail` says what to change. The node
/// logs this sentence, and `Status::failure` contains it.
///
/// The transport uses the threads that all nodes of the process share. Each look-up of a name has a thread of its own,
/// for which `stop` does not wait.
[[nodiscard]] LIBRAFT_EXPORT std::unique_ptr<Transport> tcp_transport(TcpOptions options);

/// @}

}  // namespace libraft
