// A transport that simulates the latency and the bandwidth of the links between the nodes.
#pragma once

#include <libraft/transport.hpp>
#include <libraft/types.hpp>

#include <atomic>
#include <memory>

namespace libraft::bench {

/// Holds each received message of `transport` back until it has crossed a link of `bytes_per_second`, and then for
/// `delay`. Each sender has its own link, which loses nothing. Small messages pass entries and snapshots, as they do on
/// the two connections of tcp_transport.
///
/// `bytes_per_second` must outlive the result. While it is zero, the bandwidth is not limited.
[[nodiscard]] std::unique_ptr<Transport> behind_links(std::unique_ptr<Transport> transport, Duration delay,
                                                      const std::atomic<double>& bytes_per_second);

}  // namespace libraft::bench
