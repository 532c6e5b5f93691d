// NodeUrl: the URLs of nodes, such as http://10.0.0.1:9080
#pragma once

#include <libraft/export.hpp>
#include <libraft/http/namespace.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace libraft::http {

/// @addtogroup http
/// @{

/// The parts of a URL that has only a host and a port.
struct NodeUrl {
  std::string scheme;      ///< "http" or "https"
  std::string host;        ///< in lower case; an IPv6 address without its brackets
  std::uint16_t port = 0;  ///< the port

  /// Returns host:port, with brackets around an IPv6 address.
  [[nodiscard]] LIBRAFT_EXPORT std::string authority() const;
  /// Returns scheme://host:port.
  [[nodiscard]] std::string text() const { return scheme + "://" + authority(); }

  friend bool operator==(const NodeUrl&, const NodeUrl&) = default;
};

/// Parses scheme://host[:port][/]. Without a port, the URL gets the default port of its scheme (80 or 443).
///
/// Returns nullopt if the text is not such a URL. `why` is then a phrase like "has no valid port".
[[nodiscard]] LIBRAFT_EXPORT std::optional<NodeUrl> parse_node_url(std::string_view text, std::string& why);

/// Returns true for an IPv4 or IPv6 address.
[[nodiscard]] LIBRAFT_EXPORT bool is_ip_address(std::string_view text);
/// Returns true for 0.0.0.0 and ::, which stand for all addresses of a machine.
[[nodiscard]] LIBRAFT_EXPORT bool is_wildcard_address(std::string_view text);

/// @}

}  // namespace libraft::http
