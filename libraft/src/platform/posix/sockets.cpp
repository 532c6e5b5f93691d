#include "platform/sockets.hpp"

#include "platform/fork.hpp"

#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <limits>

namespace libraft::platform {
namespace {

void set_option(SocketHandle socket, int level, int option, std::int64_t value) {
  const int number = static_cast<int>(std::min<std::int64_t>(value, std::numeric_limits<int>::max()));
  ::setsockopt(socket, level, option, &number, sizeof number);
}

}  // namespace

void keep_from_children(SocketHandle socket) {
  ::fcntl(socket, F_SETFD, FD_CLOEXEC);
  close_in_forks(socket);
}

// Not SO_REUSEPORT: two servers could then share a port, and each would get half of the connections.
void allow_rebinding(SocketHandle socket) {
  set_option(socket, SOL_SOCKET, SO_REUSEADDR, 1);
}

void limit_silence(SocketHandle socket, std::chrono::milliseconds silence_max) {
  constexpr int kProbes = 3;
  const std::int64_t seconds_of_probe = std::max<std::int64_t>(1, silence_max.count() / 1000 / kProbes);
#if defined(__APPLE__)
  set_option(socket, IPPROTO_TCP, TCP_KEEPALIVE, seconds_of_probe);
  set_option(socket, IPPROTO_TCP, TCP_RXT_CONNDROPTIME, seconds_of_probe * kProbes);
#else
  set_option(socket, IPPROTO_TCP, TCP_KEEPIDLE, seconds_of_probe);
#endif
  set_option(socket, IPPROTO_TCP, TCP_KEEPINTVL, seconds_of_probe);
  set_option(socket, IPPROTO_TCP, TCP_KEEPCNT, kProbes);
#if defined(TCP_USER_TIMEOUT)
  set_option(socket, IPPROTO_TCP, TCP_USER_TIMEOUT, silence_max.count());
#elif defined(TCP_MAXUNACKTIME)
  set_option(socket, IPPROTO_TCP, TCP_MAXUNACKTIME, seconds_of_probe * kProbes);
#endif
#if defined(TCP_THIN_LINEAR_TIMEOUTS)
  set_option(socket, IPPROTO_TCP, TCP_THIN_LINEAR_TIMEOUTS, 1);  // heartbeats arrive soon after a short interruption
#endif
}

void limit_unsent_bytes([[maybe_unused]] SocketHandle socket, [[maybe_unused]] int bytes_max) {
#if defined(TCP_NOTSENT_LOWAT)
  set_option(socket, IPPROTO_TCP, TCP_NOTSENT_LOWAT, bytes_max);
#endif
}

std::error_code socket_error(std::error_code error) {
  return {error.value(), std::system_category()};
}

std::string lookup_error_text(int error) {
  return error == EAI_SYSTEM ? std::generic_category().message(errno) : ::gai_strerror(error);
}

}  // namespace libraft::platform
