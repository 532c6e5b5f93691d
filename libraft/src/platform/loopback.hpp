// Which addresses only this machine can reach.
#pragma once

#include <asio/ip/address.hpp>

namespace libraft::platform {

/// Also knows the IPv4 addresses that a socket for IPv6 reports.
[[nodiscard]] inline bool is_loopback(const asio::ip::address& address) {
  const bool is_mapped = address.is_v6() && address.to_v6().is_v4_mapped();
  return is_mapped ? asio::ip::make_address_v4(asio::ip::v4_mapped, address.to_v6()).is_loopback()
                   : address.is_loopback();
}

}  // namespace libraft::platform
