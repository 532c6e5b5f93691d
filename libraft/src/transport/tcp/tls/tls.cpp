#include "transport/tcp/tls.hpp"

#include "tls/openssl/credentials.hpp"
#include "transport/tcp/tls/tls_channel.hpp"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <fmt/format.h>
#include <asio/ssl.hpp>

#include <chrono>
#include <mutex>
#include <optional>
#include <utility>

namespace libraft::transport {
namespace {

namespace ssl = asio::ssl;
using tls::has_name;

/// The name that the certificate of a node must contain.
std::string name_of(const TcpOptions& options, NodeId id) {
  return options.certificate_name ? options.certificate_name(id) : std::to_string(id.value);
}

bool has_other_name(X509* certificate, const TcpOptions& options, NodeId id) {
  if (certificate == nullptr || !options.is_name_of) return false;
  const std::unique_ptr<GENERAL_NAMES, decltype(&GENERAL_NAMES_free)> names(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)),
      &GENERAL_NAMES_free);
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* const entry = sk_GENERAL_NAME_value(names.get(), i);
    if (entry->type != GEN_DNS) continue;
    const std::string name(reinterpret_cast<const char*>(ASN1_STRING_get0_data(entry->d.dNSName)),
                           static_cast<std::size_t>(ASN1_STRING_length(entry->d.dNSName)));
    if (has_name(certificate, name) && options.is_name_of(id, name)) return true;
  }
  return false;
}

class TlsStream final : public Stream {
 public:
  TlsStream(Tcp::socket socket, ssl::context& context, Side side, const TcpOptions& options)
      : options_(options), channel_(std::move(socket), context.native_handle(), side) {}

  [[nodiscard]] Tcp::socket& socket() override { return channel_.socket(); }

  void handshake(Callback done) override { channel_.handshake(std::move(done)); }
  void read_some(asio::mutable_buffer into, Callback done) override { channel_.read_some(into, std::move(done)); }
  void write_some(std::span<const asio::const_buffer> pieces, Callback done) override {
    channel_.write_some(pieces, std::move(done));
  }

  [[nodiscard]] std::string objection_to(NodeId id) const override {
    const std::unique_ptr<X509, decltype(&X509_free)> shown(SSL_get_peer_certificate(channel_.handle()), &X509_free);
    const std::string name = name_of(options_, id);
    if (has_name(shown.get(), name) || has_other_name(shown.get(), options_, id)) return {};
    return fmt::format("its certificate belongs to another node: it does not contain the DNS name \"{}\"", name);
  }

  [[nodiscard]] Problem explain(std::error_code error) const override {
    if (const long verified = SSL_get_verify_result(channel_.handle()); verified != X509_V_OK) {
      return {std::string("its certificate was refused: ") + X509_verify_cert_error_string(verified), true};
    }
    if (error.category() != asio::error::get_ssl_category()) return Stream::explain(error);
    const int reason = ERR_GET_REASON(static_cast<unsigned long>(error.value()));
    if (reason == SSL_R_WRONG_VERSION_NUMBER || reason == SSL_R_HTTP_REQUEST) return {"it does not use TLS", true};
    return {"TLS failed: " + error.message(), true};
  }

 private:
  const TcpOptions& options_;
  TlsChannel channel_;
};

class TlsStreams final : public Streams {
 public:
  TlsStreams(const TcpOptions& options, NodeId self, MessageSink& sink)
      : options_(options),
        credentials_({.files = *options.tls,
                      .name = [&options, self] { return name_of(options, self); },
                      .log = [&sink](LogLevel level, std::string_view line) { sink.log(level, line); }}) {}

  [[nodiscard]] std::string load() { return credentials_.load(); }
  void tend() override {
    const std::lock_guard lock(mutex_);
    credentials_.tend();
  }
  [[nodiscard]] std::optional<std::chrono::system_clock::time_point> expiry() const override {
    return credentials_.expiry();
  }
  [[nodiscard]] std::unique_ptr<Stream> make(Tcp::socket socket, Side side) override {
    const std::lock_guard lock(mutex_);
    return std::make_unique<TlsStream>(std::move(socket), credentials_.current(), side, options_);
  }

 private:
  const TcpOptions& options_;
  std::mutex mutex_;  // guards the context of `credentials_`
  tls::Credentials credentials_;
};

}  // namespace

std::unique_ptr<Streams> tls_streams(const TcpOptions& options, NodeId self, MessageSink& sink, std::string& problem) {
  auto streams = std::make_unique<TlsStreams>(options, self, sink);
  problem = streams->load();
  return problem.empty() ? std::move(streams) : nullptr;
}

}  // namespace libraft::transport
