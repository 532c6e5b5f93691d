// Acceptor: a listening socket that can wait for a client without accepting it.
#pragma once

#include <asio/ip/tcp.hpp>
#if defined(_WIN32)
#include <asio/windows/object_handle.hpp>
#endif

#include <system_error>
#include <utility>

namespace libraft::platform {

/// On Windows, async_wait() of Asio reads from the socket, which fails at once for a listener. So an event takes its
/// place there.
class Acceptor : public asio::ip::tcp::acceptor {
 public:
  using basic_socket_acceptor::basic_socket_acceptor;

  /// Calls `handler` with an error code when a client may be waiting, or after stop_listening().
  template <class Handler>
  void async_wait_for_client(Handler handler) {
#if defined(_WIN32)
    if (is_open() && !event_.is_open()) {
      const HANDLE event = ::CreateEventW(nullptr, FALSE, FALSE, nullptr);
      if (event != nullptr) event_.assign(event);
      ::WSAEventSelect(native_handle(), event, FD_ACCEPT);
    }
    event_.async_wait(std::move(handler));
#else
    async_wait(wait_read, std::move(handler));
#endif
  }

  /// The error is connection_aborted if the client has left already.
  void accept_client(asio::ip::tcp::socket& socket, std::error_code& error) {
    accept(socket, error);
#if defined(_WIN32)
    if (!error) ::WSAEventSelect(socket.native_handle(), nullptr, 0);  // it has inherited the event
    if (error == asio::error::connection_reset) error = asio::error::connection_aborted;
#elif defined(__APPLE__)
    if (error == asio::error::invalid_argument) error = asio::error::connection_aborted;  // from setting SO_NOSIGPIPE
#endif
  }

  void stop_listening() {
    std::error_code ignored;
#if !defined(_WIN32)
    if (is_open()) ::shutdown(native_handle(), SHUT_RDWR);  // a child that has only just begun may have a copy
#endif
    close(ignored);
#if defined(_WIN32)
    event_.close(ignored);
#endif
  }

#if defined(_WIN32)
 private:
  asio::windows::object_handle event_{get_executor()};
#endif
};

}  // namespace libraft::platform
