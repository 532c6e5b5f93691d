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
/// **Thread safety.** Any thread may call it. **Ownership.** Its transports keep the endpoint open.
struct SharedTcp {
  virtual ~SharedTcp() = default;

  /// Begins to listen as the node `self`. Call it once, before a transport starts. `logger` may be null.
  [[nodiscard]] virtual std::error_code start(ClusterId cluster, NodeId self, std::shared_ptr<Logger> logger) = 0;
  /// Returns a transport for the group that Transport::start will name.
  [[nodiscard]] virtual std::unique_ptr<Transport> transport() = 0;
  /// Returns a sentence about the last failure of `start`. Empty if there was none.
  [[nodiscard]] virtual std::string error_detail() const = 0;
};

/// Returns an endpoint with these options.
[[nodiscard]] LIBRAFT_EXPORT std::unique_ptr<SharedTcp> shared_tcp(TcpOptions options);

/// @}

}  // namespace libraft
