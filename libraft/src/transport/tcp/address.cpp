#include "transport/tcp/address.hpp"

#include <charconv>

namespace libraft::transport {

std::optional<HostAndPort> split_address(std::string_view address) {
  const std::size_t colon = address.rfind(':');
  if (colon == std::string_view::npos) return std::nullopt;
  std::string_view host = address.substr(0, colon);
  const std::string_view port = address.substr(colon + 1);
  if (host.starts_with('[') && host.ends_with(']')) {
    host = host.substr(1, host.size() - 2);
  } else if (host.find_first_of(":/[]") != std::string_view::npos) {
    return std::nullopt;  // an IPv6 address without brackets, or a URL
  }
  HostAndPort parts{std::string(host), 0};
  const auto [end, error] = std::from_chars(port.data(), port.data() + port.size(), parts.port);
  if (host.empty() || port.empty() || error != std::errc{} || end != port.data() + port.size()) return std::nullopt;
  return parts;
}

std::string to_string(const Tcp::endpoint& endpoint) {
  const std::string host = endpoint.address().to_string();
  return (endpoint.address().is_v6() ? "[" + host + "]" : host) + ":" + std::to_string(endpoint.port());
}

}  // namespace libraft::transport
