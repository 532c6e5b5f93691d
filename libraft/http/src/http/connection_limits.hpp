// The limits of a connection for which no user needs another value. Tests change them.
#pragma once

#include <libraft/http/http_server.hpp>

#include <chrono>
#include <cstddef>

namespace libraft::http {

struct ConnectionLimits {
  std::size_t head_bytes_max = 32u << 10;        ///< of the request line and the headers
  std::chrono::milliseconds idle_timeout{5000};  ///< between two requests
  /// Replaces `idle_timeout` while more than half of HttpServerOptions::connections_max are open.
  std::chrono::milliseconds crowd_idle_timeout{250};
  std::chrono::milliseconds head_timeout{5000};    ///< to receive the head of a request
  std::chrono::milliseconds body_timeout{30000};   ///< to receive a body
  std::chrono::milliseconds write_timeout{10000};  ///< to send a reply
};

[[nodiscard]] inline const ConnectionLimits& limits_of(const HttpServerOptions& options) {
  static constexpr ConnectionLimits kDefaults;
  return options.limits ? *options.limits : kDefaults;
}

}  // namespace libraft::http
