#include "platform/sockets.hpp"

#include "platform/windows/win32.hpp"

#include <mstcpip.h>

#include <algorithm>

namespace libraft::platform {

void keep_from_children(SocketHandle socket) {
  // NOLINTNEXTLINE(performance-no-int-to-ptr): a socket is a handle
  ::SetHandleInformation(reinterpret_cast<HANDLE>(socket), HANDLE_FLAG_INHERIT, 0);
}

// Windows allows that by default. Its SO_REUSEADDR would let a second listener take a port that is in use.
void allow_rebinding(SocketHandle) {}

void limit_silence(SocketHandle socket, std::chrono::milliseconds silence_max) {
  constexpr ULONG kProbes = 10;       // fixed for SIO_KEEPALIVE_VALS
  constexpr int kRetransmitTime = 5;  // TCP_MAXRT, which the headers of MinGW lack
  const auto milliseconds = static_cast<ULONG>(std::clamp<std::int64_t>(silence_max.count(), 1000, INT32_MAX));
  tcp_keepalive probes{1, milliseconds / 2, milliseconds / 2 / kProbes};
  DWORD returned = 0;
  ::WSAIoctl(socket, SIO_KEEPALIVE_VALS, &probes, sizeof probes, nullptr, 0, &returned, nullptr, nullptr);
  const DWORD seconds = milliseconds / 1000;
  ::setsockopt(socket, IPPROTO_TCP, kRetransmitTime, reinterpret_cast<const char*>(&seconds), sizeof seconds);
}

void limit_unsent_bytes(SocketHandle, int) {}

std::error_code socket_error(std::error_code error) {
  switch (error.value()) {
    case WSAEADDRINUSE:
      return std::make_error_code(std::errc::address_in_use);
    case WSAEADDRNOTAVAIL:
      return std::make_error_code(std::errc::address_not_available);
    case WSAEACCES:
      return std::make_error_code(std::errc::permission_denied);
    default:
      return {error.value(), std::system_category()};
  }
}

// gai_strerror() is not thread-safe here.
std::string lookup_error_text(int error) {
  return std::system_category().message(error);
}

}  // namespace libraft::platform
