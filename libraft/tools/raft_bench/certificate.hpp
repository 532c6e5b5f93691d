// A certificate for one run. Only a build with TLS has this function.
#pragma once

#include <libraft/configuration.hpp>
#include <libraft/tls.hpp>

#include <span>
#include <string>

namespace libraft::bench {

/// Writes a key and a self-signed certificate that names all `peers` into `folder`. Throws if that fails.
[[nodiscard]] TlsFiles make_certificate(const std::string& folder, std::span<const Peer> peers);

}  // namespace libraft::bench
