#include "http/encryption.hpp"

#include "base/printable.hpp"
#include "tls/openssl/certificates.hpp"
#include "tls/openssl/credentials.hpp"
#include "tls/refusals.hpp"

#include <fmt/format.h>
#include <asio/ssl.hpp>
#include <asio/write.hpp>

#include <atomic>
#include <chrono>
#include <string_view>
#include <utility>

namespace libraft::http {
namespace {

tls::Use use_of(const HttpServerOptions& options) {
  using Demand = tls::Use::Demand;
  const Demand demand = options.allow_anonymous_probes ? Demand::valid_certificate_or_none : Demand::valid_certificate;
  return {*options.tls, tls::Use::Kind::server, options.allow_anonymous ? Demand::nothing : demand};
}

bool is_health_probe(const HttpHead& head) {
  const std::string_view path = std::string_view(head.target).substr(0, head.target.find('?'));
  return (head.method == "GET" || head.method == "HEAD") && (path == "/livez" || path == "/readyz");
}

class OpenSslAcceptor final : public TlsAcceptor {
 public:
  explicit OpenSslAcceptor(const HttpServerOptions& options)
      : allows_anonymous(options.allow_anonymous),
        credentials(use_of(options), [logger = options.logger](LogLevel level, std::string_view line) {
          if (logger && logger->is_enabled(level)) logger->log(level, base::printable(line));
        }) {}

  [[nodiscard]] std::unique_ptr<TlsSession> session_on(asio::ip::tcp::socket& socket) override;

  /// Tends the credentials at most once a second. Any thread may call it.
  void tend() {
    const auto now = std::chrono::steady_clock::now();
    auto due = tend_at_.load();
    if (now >= due && tend_at_.compare_exchange_strong(due, now + std::chrono::seconds(1))) credentials.tend();
  }

  const bool allows_anonymous;
  tls::Credentials credentials;

 private:
  std::atomic<std::chrono::steady_clock::time_point> tend_at_{};
};

class OpenSslSession final : public TlsSession {
 public:
  OpenSslSession(asio::ip::tcp::socket& socket, OpenSslAcceptor& acceptor, const std::shared_ptr<tls::Context>& context)
      : acceptor_(acceptor), reverification_(acceptor.credentials, context), stream_(socket, context->ssl) {}

  void handshake(Done done) override {
    stream_.async_handshake(asio::ssl::stream_base::server, [this, done = std::move(done)](std::error_code error) {
      if (error && !acceptor_.allows_anonymous) tls::count_failed_handshake(stream_.native_handle(), error);
      done(tls::is_plain_text(error) ? std::make_error_code(std::errc::wrong_protocol_type) : error, 0);
    });
  }
  void identify(ClientIdentity& client) override {
    const STACK_OF(X509)* const chain = SSL_get0_verified_chain(stream_.native_handle());
    if (sk_X509_num(chain) <= 0) return;
    client.name = tls::holder_of(sk_X509_value(chain, 0));
    client.serial = tls::serial_of(sk_X509_value(chain, 0));
    client.is_read_only = tls::is_read_only(stream_.native_handle()) ||
                          tls::lacks_required_mark(acceptor_.credentials.files(), sk_X509_value(chain, 0));
    is_identified_ = true;
  }
  [[nodiscard]] std::optional<HttpReply> refusal(const HttpHead& head) override {
    if (acceptor_.allows_anonymous) return std::nullopt;
    if (!is_identified_) {
      if (is_health_probe(head)) return std::nullopt;
      tls::count(tls::Refusal::no_certificate);
      return error_reply(403, "certificate_required", "Only /livez and /readyz answer without a client certificate.");
    }
    acceptor_.tend();
    const long result = reverification_.check(stream_.native_handle());
    if (result == X509_V_OK) return std::nullopt;
    return error_reply(
        403, "certificate_refused",
        fmt::format("The client certificate is no longer accepted: {}.", X509_verify_cert_error_string(result)));
  }
  void read_some(asio::mutable_buffer into, Done done) override { stream_.async_read_some(into, std::move(done)); }
  void write(asio::const_buffer bytes, Done done) override { asio::async_write(stream_, bytes, std::move(done)); }
  void shut_down(Done done) override {
    SSL_set_shutdown(stream_.native_handle(), SSL_RECEIVED_SHUTDOWN);
    stream_.async_shutdown([done = std::move(done)](std::error_code error) { done(error, 0); });
  }

 private:
  OpenSslAcceptor& acceptor_;
  tls::Reverification reverification_;
  asio::ssl::stream<asio::ip::tcp::socket&> stream_;
  bool is_identified_ = false;
};

std::unique_ptr<TlsSession> OpenSslAcceptor::session_on(asio::ip::tcp::socket& socket) {
  tend();
  return std::make_unique<OpenSslSession>(socket, *this, credentials.current());
}

}  // namespace

Expected<std::unique_ptr<TlsAcceptor>> tls_acceptor(const HttpServerOptions& options) {
  if (options.tls->ca.empty() && !options.allow_anonymous) {
    return failed(errc::invalid_options,
                  "`tls.ca` is empty. Set it to admit only clients with a certificate, or set `allow_anonymous`");
  }
  auto acceptor = std::make_unique<OpenSslAcceptor>(options);
  std::string problem = acceptor->credentials.load();
  if (!problem.empty()) return failed(errc::invalid_options, std::move(problem));
  return acceptor;
}

}  // namespace libraft::http
