// A transport that simulates the distance between the nodes.
#pragma once

#include <libraft/transport.hpp>
#include <libraft/types.hpp>

#include <memory>

namespace libraft::bench {

/// Holds each received message of `transport` back for `delay`. The order stays, and the bandwidth is not limited.
[[nodiscard]] std::unique_ptr<Transport> with_delay(std::unique_ptr<Transport> transport, Duration delay);

}  // namespace libraft::bench
