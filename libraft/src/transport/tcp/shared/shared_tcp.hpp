// The shared endpoint of a host, which runs on its workers.
#pragma once

#include "base/expected.hpp"
#include "threads/worker.hpp"

#include <libraft/export.hpp>
#include <libraft/transport/shared_tcp.hpp>

#include <cstddef>
#include <functional>
#include <memory>
#include <vector>

namespace libraft::transport {

struct ShardedTcp : SharedTcp {
  /// Returns a transport that sends over the connections of this worker. Workers that the endpoint lacks share those of
  /// the others.
  [[nodiscard]] std::unique_ptr<Transport> transport_on(std::size_t worker) {
    return limited_transport_on(worker, ~std::size_t{0});
  }
  /// Does the same for a node whose messages stay below the limit of the endpoint.
  [[nodiscard]] virtual std::unique_ptr<Transport> limited_transport_on(std::size_t worker,
                                                                        std::size_t message_bytes_max) = 0;
  /// Connects to `peer` once. `done` gets no error if that node answers, errc::identity_mismatch if another one does,
  /// and otherwise errc::timeout. It runs on a worker, unless the endpoint ends first. Call it after start().
  virtual void probe(const Peer& peer, std::function<void(Expected<>)> done) = 0;
};

/// Each of `workers` has two connections to each peer. Without any, the endpoint uses the shared pool.
[[nodiscard]] LIBRAFT_EXPORT std::unique_ptr<ShardedTcp> sharded_tcp(
    TcpOptions options, std::vector<std::shared_ptr<threads::Worker>> workers);

}  // namespace libraft::transport
