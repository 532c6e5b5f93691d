#include "transport/tcp/tls.hpp"

#include "tls/openssl/certificates.hpp"
#include "tls/openssl/credentials.hpp"
#include "tls/refusals.hpp"
#include "transport/tcp/tls/tls_channel.hpp"

#include <openssl/ssl.h>

#include <fmt/format.h>
#include <asio/post.hpp>
#include <asio/ssl/error.hpp>

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>
#include <vector>

namespace libraft::transport {
namespace {

using tls::has_name;

/// The name that the certificate of a node must contain.
std::string name_of(const TcpOptions& options, NodeId id) {
  return options.certificate_name ? options.certificate_name(id) : std::to_string(id.value);
}

bool has_other_name(X509* certificate, const TcpOptions& options, NodeId id) {
  if (certificate == nullptr || !options.is_name_of) return false;
  const std::vector<std::string> names = tls::dns_names_of(certificate);
  return std::any_of(names.begin(), names.end(), [&](const std::string& name) {
    return has_name(certificate, name) && options.is_name_of(id, name);
  });
}

class TlsStream final : public Stream {
 public:
  TlsStream(Tcp::socket socket, const tls::Credentials& credentials, const std::shared_ptr<tls::Context>& context,
            Side side, const TcpOptions& options)
      : options_(options),
        side_(side),
        reverification_(credentials, context),
        channel_(std::move(socket), context->ssl.native_handle(), side) {}

  [[nodiscard]] Tcp::socket& socket() override { return channel_.socket(); }

  void handshake(Callback done) override { channel_.handshake(std::move(done)); }
  void read_some(asio::mutable_buffer into, Callback done) override { channel_.read_some(into, std::move(done)); }
  void write_some(std::span<const asio::const_buffer> pieces, Callback done) override {
    if (reverification_.check(channel_.handle()) == X509_V_OK) return channel_.write_some(pieces, std::move(done));
    asio::post(socket().get_executor(), [done = std::move(done)] { done(asio::error::access_denied); });
  }

  [[nodiscard]] std::string objection_to(NodeId id) const override {
    X509* const shown = sk_X509_value(SSL_get0_verified_chain(channel_.handle()), 0);
    const bool is_unmarked = options_.tls && tls::lacks_required_mark(*options_.tls, shown);
    if (is_unmarked || tls::is_read_only(channel_.handle())) {
      if (side_ == Side::accepts) tls::count(tls::Refusal::read_only);
      return fmt::format("its certificate is read-only{}, so it cannot be that of a node",
                         is_unmarked ? " because it lacks OU=administrator" : "");
    }
    const std::string name = name_of(options_, id);
    if (has_name(shown, name) || has_other_name(shown, options_, id)) return {};
    if (side_ == Side::accepts) tls::count(tls::Refusal::invalid);
    return fmt::format("its certificate belongs to another node: it does not contain the DNS name \"{}\"", name);
  }

  [[nodiscard]] std::string new_objection() override {
    const long result = reverification_.check(channel_.handle());
    return result == X509_V_OK ? std::string() : refusal_for(result);
  }

  [[nodiscard]] Problem explain(std::error_code error) const override {
    if (reverification_.result() != X509_V_OK) return {refusal_for(reverification_.result()), true};
    if (SSL_is_init_finished(channel_.handle()) == 0) tls::count_failed_handshake(channel_.handle(), error);
    if (const long result = SSL_get_verify_result(channel_.handle()); result != X509_V_OK) {
      return {refusal_for(result), true};
    }
    if (error.category() != asio::error::get_ssl_category()) return Stream::explain(error);
    return {tls::is_plain_text(error) ? "it does not use TLS" : "TLS failed: " + error.message(), true};
  }

 private:
  [[nodiscard]] static std::string refusal_for(long result) {
    return std::string("its certificate was refused: ") + X509_verify_cert_error_string(result);
  }

  const TcpOptions& options_;
  const Side side_;
  tls::Reverification reverification_;
  TlsChannel channel_;
};

class TlsStreams final : public Streams {
 public:
  TlsStreams(const TcpOptions& options, NodeId self, MessageSink& sink)
      : options_(options),
        credentials_({.files = *options.tls, .kind = tls::Use::Kind::peer, .name = name_of(options, self)},
                     [&sink](LogLevel level, std::string_view line) { sink.log(level, line); }) {}

  [[nodiscard]] std::string load() { return credentials_.load(); }
  void tend() override { credentials_.tend(); }
  [[nodiscard]] std::optional<std::chrono::system_clock::time_point> expiry() const override {
    return credentials_.expiry();
  }
  [[nodiscard]] std::unique_ptr<Stream> make(Tcp::socket socket, Side side) override {
    return std::make_unique<TlsStream>(std::move(socket), credentials_, credentials_.current(), side, options_);
  }

 private:
  const TcpOptions& options_;
  tls::Credentials credentials_;
};

}  // namespace

Expected<std::unique_ptr<Streams>> tls_streams(const TcpOptions& options, NodeId self, MessageSink& sink) {
  auto streams = std::make_unique<TlsStreams>(options, self, sink);
  if (std::string problem = streams->load(); !problem.empty()) return failed(errc::invalid_options, std::move(problem));
  return streams;
}

}  // namespace libraft::transport
