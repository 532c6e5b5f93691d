// The shared endpoint of a host, which runs on its workers.
#pragma once

#include "threads/worker.hpp"

#include <libraft/export.hpp>
#include <libraft/transport/shared_tcp.hpp>

#include <cstddef>
#include <memory>
#include <vector>

namespace libraft::transport {

struct ShardedTcp : SharedTcp {
  /// Returns a transport that sends over the connections of this worker. Workers that the endpoint lacks share those of
  /// the others.
  [[nodiscard]] virtual std::unique_ptr<Transport> transport_on(std::size_t worker) = 0;
};

/// Each of `workers` has two connections to each peer. Without any, the endpoint uses the shared pool.
[[nodiscard]] LIBRAFT_EXPORT std::unique_ptr<ShardedTcp> sharded_tcp(
    TcpOptions options, std::vector<std::shared_ptr<threads::Worker>> workers);

}  // namespace libraft::transport
