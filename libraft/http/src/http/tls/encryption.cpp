#include "http/encryption.hpp"

#include "tls/openssl/credentials.hpp"

#include <asio/ssl.hpp>
#include <asio/write.hpp>

#include <chrono>
#include <utility>

namespace libraft::readable {
namespace {

class OpenSslSession final : public TlsSession {
 public:
  OpenSslSession(asio::ip::tcp::socket& socket, asio::ssl::context& context) : stream_(socket, context) {}

  void handshake(Done done) override {
    stream_.async_handshake(asio::ssl::stream_base::server, [done = std::move(done)](std::error_code error) {
      // OpenSSL recognizes only some methods of HTTP, and takes the others for an unknown version of TLS.
      const int reason = ERR_GET_REASON(static_cast<unsigned long>(error.value()));
      const bool is_plain = error.category() == asio::error::get_ssl_category() &&
                            (reason == SSL_R_HTTP_REQUEST || reason == SSL_R_WRONG_VERSION_NUMBER);
      done(is_plain ? std::make_error_code(std::errc::wrong_protocol_type) : error, 0);
    });
  }
  void read_some(asio::mutable_buffer into, Done done) override { stream_.async_read_some(into, std::move(done)); }
  void write(asio::const_buffer bytes, Done done) override { asio::async_write(stream_, bytes, std::move(done)); }
  void shut_down(Done done) override {
    SSL_set_shutdown(stream_.native_handle(), SSL_RECEIVED_SHUTDOWN);
    stream_.async_shutdown([done = std::move(done)](std::error_code error) { done(error, 0); });
  }

 private:
  asio::ssl::stream<asio::ip::tcp::socket&> stream_;
};

class OpenSslAcceptor final : public TlsAcceptor {
 public:
  explicit OpenSslAcceptor(const HttpServerOptions& options)
      : credentials_({.files = *options.tls,
                      .demands_certificate = !options.allow_anonymous,
                      .log = [logger = options.logger](LogLevel level, std::string_view line) {
                        if (logger && logger->is_enabled(level)) logger->log(level, line);
                      }}) {}

  [[nodiscard]] std::string load() { return credentials_.load(); }

  [[nodiscard]] std::unique_ptr<TlsSession> session_on(asio::ip::tcp::socket& socket) override {
    if (const auto now = std::chrono::steady_clock::now(); now >= tend_at_) {
      tend_at_ = now + std::chrono::seconds(1);
      credentials_.tend();
    }
    return std::make_unique<OpenSslSession>(socket, credentials_.current());
  }

 private:
  tls::Credentials credentials_;
  std::chrono::steady_clock::time_point tend_at_;
};

}  // namespace

std::unique_ptr<TlsAcceptor> tls_acceptor(const HttpServerOptions& options, std::string& problem) {
  if (options.tls->ca.empty() && !options.allow_anonymous) {
    problem = "`tls.ca` is empty. Set it to admit only clients with a certificate, or set `allow_anonymous`";
    return nullptr;
  }
  auto acceptor = std::make_unique<OpenSslAcceptor>(options);
  problem = acceptor->load();
  return problem.empty() ? std::move(acceptor) : nullptr;
}

}  // namespace libraft::readable
