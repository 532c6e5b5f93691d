// SharedTcp: one port, and two connections to each peer, for all Raft groups of a process.
#pragma once

#include <libraft/export.hpp>
#include <libraft/logger.hpp>
#include <libraft/transport.hpp>
#include <libraft/transport/tcp_transport.hpp>
#include <libraft/types.hpp>

#include <memory>
#include <string>
#include <system_error>

namespace libraft {

/// @addtogroup run_a_node
/// @{

/// A TCP endpoint that hands out a Transport for each group. All groups have the same cluster id and node id.
///
/// All groups that name the same address for a peer share two connections to it. They
/// take turns on a connection. A group gets PeerEvent::unreachable if the process of the peer ends or is silent, and
/// also if the group does not run there. The guide is docs/using/transport.md.
///
/// **Thread safety.** Any thread may call it.
///
/// **Ownership.** Its transports keep the endpoint open. The destructor of the last of them and this object closes the
/// port, and waits for that. Transport::stop waits for nothing but a running call of its sink.
struct SharedTcp {
  virtual ~SharedTcp() = default;

  /// Begins to listen as the node `self`. Call it once, before a transport starts. `logger` gets the lines about
  /// connections, and may be null.
  ///
  /// If an option is invalid, it returns `errc::invalid_options`. After a failure, you may call it again.
  [[nodiscard]] virtual std::error_code start(ClusterId cluster, NodeId self, std::shared_ptr<Logger> logger) = 0;
  /// Returns a transport for the group that Transport::start will name.
  ///
  /// Its `start` returns `errc::invalid_argument` if the endpoint has not started, if the cluster or the node differs
  /// from that of the endpoint, or if another transport of that group runs.
  [[nodiscard]] virtual std::unique_ptr<Transport> transport() = 0;
  /// Returns a sentence about the last failure of `start`. Empty if there was none.
  [[nodiscard]] virtual std::string error_detail() const = 0;
};

/// Returns an endpoint with these options. It connects only to other shared endpoints, not to a tcp_transport().
///
/// All groups together may queue `queue_bytes_max` for one connection. Use the same `silence_max` on all nodes, because
/// it also sets how often a node shows that it lives. The endpoint uses the threads that all nodes of the process
/// share.
[[nodiscard]] LIBRAFT_EXPORT std::unique_ptr<SharedTcp> shared_tcp(TcpOptions options);

/// @}

}  // namespace libraft
