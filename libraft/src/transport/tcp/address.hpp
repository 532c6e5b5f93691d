// Addresses of nodes: "host:port".
#pragma once

#include <asio/ip/tcp.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace libraft::transport {

using Tcp = asio::ip::tcp;

struct HostAndPort {
  std::string host;
  std::uint16_t port = 0;
};

/// Splits "10.0.0.1:7000", "raft-1.example.com:7000" or "[::1]:7000". Returns nullopt for any other form.
[[nodiscard]] std::optional<HostAndPort> split_address(std::string_view address);

/// Returns the endpoint in the form that split_address() reads.
[[nodiscard]] std::string to_string(const Tcp::endpoint& endpoint);

}  // namespace libraft::transport
