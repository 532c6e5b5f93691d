// TLS for the connections of an HttpServer. Only the folder tls knows OpenSSL.
#pragma once

#include "base/expected.hpp"
#include "http/http_head.hpp"

#include <libraft/http/http_server.hpp>

#include <asio/buffer.hpp>
#include <asio/ip/tcp.hpp>

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <system_error>

namespace libraft::http {

/// The TLS layer of one socket. One read and one write may run at a time, and end on the executor of the socket.
class TlsSession {
 public:
  using Done = std::function<void(std::error_code, std::size_t)>;

  virtual ~TlsSession() = default;

  /// Ends with std::errc::wrong_protocol_type if the client speaks HTTP without TLS.
  virtual void handshake(Done done) = 0;
  /// Fills in what the certificate says. Call it after the handshake.
  virtual void identify(ClientIdentity& client) = 0;
  /// Returns the error to answer if the client lacks a certificate for this request, or if that is no longer accepted.
  [[nodiscard]] virtual std::optional<HttpReply> refusal(const HttpHead& head) = 0;
  virtual void read_some(asio::mutable_buffer into, Done done) = 0;
  virtual void write(asio::const_buffer bytes, Done done) = 0;
  /// Tells the client that no data follow, without waiting for its answer.
  virtual void shut_down(Done done) = 0;
};

/// The certificates of a server. Thread-safe.
class TlsAcceptor {
 public:
  virtual ~TlsAcceptor() = default;

  /// `socket` and this object must outlive the session.
  [[nodiscard]] virtual std::unique_ptr<TlsSession> session_on(asio::ip::tcp::socket& socket) = 0;
};

/// Fails if the files cannot be used. `options` must outlive the result.
[[nodiscard]] Expected<std::unique_ptr<TlsAcceptor>> tls_acceptor(const HttpServerOptions& options);

}  // namespace libraft::http
