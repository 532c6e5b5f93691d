// TlsChannel: moves the records of one TLS connection between OpenSSL and a socket.
//
// asio::ssl::stream makes one system call and one completion for each record of 16 KiB. This class makes one for many.
#pragma once

#include "transport/tcp/stream.hpp"

#include <openssl/ssl.h>

#include <cstddef>
#include <memory>
#include <span>
#include <system_error>

namespace libraft::transport {

/// The functions follow the rules of Stream, and the callback keeps this object alive. Errors of OpenSSL have the
/// category of asio::error::get_ssl_category().
///
/// Invariant: only handshake() and write_some() send, and they end when the socket has taken all records.
class TlsChannel {
 public:
  /// Throws std::bad_alloc if OpenSSL has no memory.
  TlsChannel(Tcp::socket socket, SSL_CTX* context, Side side);

  [[nodiscard]] Tcp::socket& socket() { return socket_; }
  [[nodiscard]] SSL* handle() const { return ssl_.get(); }

  void handshake(Callback done);
  void read_some(asio::mutable_buffer into, Callback done);
  void write_some(std::span<const asio::const_buffer> pieces, Callback done);

 private:
  template <class Then>
  void send_all(Callback done, Then then);
  template <class Then>
  void receive_some(Callback done, Then then);
  void await_records(asio::mutable_buffer into, Callback done);
  [[nodiscard]] std::size_t decrypt(asio::mutable_buffer into);
  [[nodiscard]] std::error_code error_of(int result) const;
  void complete_later(Callback done, std::error_code error, std::size_t size);

  Tcp::socket socket_;
  std::unique_ptr<SSL, decltype(&SSL_free)> ssl_;
  std::unique_ptr<BIO, decltype(&BIO_free)> wire_;  // the end of a BIO pair that faces the socket
  std::error_code read_error_;                      // reported after the bytes before it
};

}  // namespace libraft::transport
