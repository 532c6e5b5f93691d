// Encrypted streams. This is the only part of the transport that knows TLS.
#pragma once

#include "base/expected.hpp"
#include "transport/tcp/stream.hpp"

#include <libraft/transport.hpp>
#include <libraft/transport/tcp_transport.hpp>

#include <memory>

namespace libraft::transport {

/// Makes streams with TLS 1.3, on which both ends show a certificate. Fails if the certificate of this node
/// cannot be used.
///
/// Before each connection and in tend(), it reads the files again if they have changed. The log tells whether that
/// worked.
[[nodiscard]] Expected<std::unique_ptr<Streams>> tls_streams(const TcpOptions& options, NodeId self, MessageSink& sink);

}  // namespace libraft::transport
