#include "tls/openssl/context.hpp"

#include "tls/openssl/certificates.hpp"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <fmt/format.h>

#include <algorithm>
#include <ctime>
#include <string_view>
#include <utility>

namespace libraft::tls {
namespace {

std::string load_pem(Context& context, const Use& use) {
  const TlsFiles& files = use.files;
  SSL_CTX* const handle = context.ssl.native_handle();
  SSL_CTX_set_min_proto_version(handle, TLS1_3_VERSION);
  // Each connection proves who it is, so none continues the session of another one.
  SSL_CTX_set_session_cache_mode(handle, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(handle, 0);
  trust_as_nodes_do(handle);
  if (use.demand != Use::Demand::nothing) {
    const bool is_required = use.demand == Use::Demand::valid_certificate;
    SSL_CTX_set_verify(handle, SSL_VERIFY_PEER | (is_required ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0), nullptr);
    if (std::string why = load_authorities(handle, files, context.pem, context.findings); !why.empty()) return why;
  }
  if (std::string why = load_identity(handle, files, context.pem, context.findings); !why.empty()) return why;
  if (use.name && !has_name(SSL_CTX_get0_certificate(handle), *use.name)) {
    return fmt::format("the certificate \"{}\" does not contain the DNS name of this node, \"{}\"", files.certificate,
                       *use.name);
  }
  return {};
}

/// An unreadable time counts as long ago.
Validity::Seconds seconds_of(const ASN1_TIME* time) {
  std::tm parts{};
  if (ASN1_TIME_to_tm(time, &parts) != 1) return {};
  using namespace std::chrono;
  const sys_days day = year(parts.tm_year + 1900) / (parts.tm_mon + 1) / parts.tm_mday;
  return day + hours(parts.tm_hour) + minutes(parts.tm_min) + seconds(parts.tm_sec);
}

/// Makes a handshake of the context with itself, in memory. OpenSSL also loads keys for which TLS 1.3 has no signature.
bool can_sign_handshake(SSL_CTX* context) {
  const std::unique_ptr<SSL, decltype(&SSL_free)> client(SSL_new(context), &SSL_free);
  const std::unique_ptr<SSL, decltype(&SSL_free)> server(SSL_new(context), &SSL_free);
  BIO* of_client = nullptr;
  BIO* of_server = nullptr;
  if (!client || !server || BIO_new_bio_pair(&of_client, 0, &of_server, 0) != 1) return false;
  SSL_set_bio(client.get(), of_client, of_client);
  SSL_set_bio(server.get(), of_server, of_server);
  // The server chooses its signature for the first answer. An answer that fills the pair has passed that point too.
  SSL_connect(client.get());
  ERR_clear_error();
  const int state = SSL_get_error(server.get(), SSL_accept(server.get()));
  return state == SSL_ERROR_WANT_READ || state == SSL_ERROR_WANT_WRITE;
}

/// Checks the own certificate as the other side will.
void find_flaws(Context& context, const Use& use) {
  SSL_CTX* const handle = context.ssl.native_handle();
  X509* const own = SSL_CTX_get0_certificate(handle);
  STACK_OF(X509)* intermediates = nullptr;
  SSL_CTX_get_extra_chain_certs(handle, static_cast<void*>(&intermediates));
  const Verdict as_server = verify(handle, own, intermediates, Holder::server);
  const Verdict as_client = verify(handle, own, intermediates, Holder::client);
  const bool is_no_server = as_server.error == X509_V_ERR_CERT_REJECTED;
  const bool is_no_client = as_client.error == X509_V_ERR_CERT_REJECTED;
  const Verdict& verdict = is_no_server ? as_client : as_server;
  const auto add = [&](Flaw flaw, std::string_view what) {
    context.lasting_flaws.emplace(flaw, fmt::format("the certificate \"{}\" {}", use.files.certificate, what));
  };
  const bool is_peer = use.kind == Use::Kind::peer;
  const bool needs_trust = is_peer && use.demand != Use::Demand::nothing;
  if (verdict.error == X509_V_ERR_CERT_REVOKED) {
    add(Flaw::revoked, "or its CA is revoked in `tls.ca`");
  } else if (needs_trust && (is_no_server || is_no_client)) {
    add(Flaw::untrusted,
        fmt::format("has a CA that `tls.ca`, \"{}\", stores as a TRUSTED CERTIFICATE without trust for "
                    "{}. A node needs serverAuth and clientAuth",
                    use.files.ca, is_no_server ? "serverAuth" : "clientAuth"));
  } else if (needs_trust && verdict.error != X509_V_OK) {
    add(Flaw::untrusted, fmt::format("is not accepted by the CAs in `tls.ca`, \"{}\": {}", use.files.ca,
                                     X509_verify_cert_error_string(verdict.error)));
  }
  // Without a path to a trusted authority, it is unknown which intermediates the other side needs. It ignores an
  // expired cross-signature, for example, if it trusts the newer root.
  for (int i = 0; i < std::max(1, sk_X509_num(verdict.chain.get())); ++i) {
    X509* const each = i == 0 ? own : sk_X509_value(verdict.chain.get(), i);
    context.validity.begins = std::max(context.validity.begins, seconds_of(X509_get0_notBefore(each)));
    context.validity.ends = std::min(context.validity.ends, seconds_of(X509_get0_notAfter(each)));
    const std::string whose = i == 0 ? "" : "has a CA that ";
    const int is_authority = i == 0 ? 0 : 1;
    if (use.kind != Use::Kind::any && X509_check_purpose(each, X509_PURPOSE_SSL_SERVER, is_authority) <= 0) {
      add(Flaw::no_server, whose + "lacks the purpose serverAuth or the key usage for it, so clients refuse it");
    }
    if (is_peer && X509_check_purpose(each, X509_PURPOSE_SSL_CLIENT, is_authority) <= 0) {
      add(Flaw::no_client,
          whose + "lacks the purpose clientAuth or the key usage for it, which a node needs to connect to its peers");
    }
  }
  if (is_peer && (is_read_only(own) || is_read_only(handle, verdict.chain.get()))) {
    add(Flaw::read_only,
        fmt::format("{}is read-only, so it cannot be that of a node", is_read_only(own) ? "" : "has a CA that "));
  } else if (is_peer && lacks_required_mark(use.files, own)) {
    add(Flaw::read_only, "is read-only because it lacks OU=administrator, so it cannot be that of a node");
  }
  if (!context.findings.unread.empty()) context.lasting_flaws.emplace(Flaw::unread_part, context.findings.unread);
  if (!can_sign_handshake(handle)) add(Flaw::unusable_key, "has a kind of key that TLS 1.3 cannot use");
}

}  // namespace

Expected<std::shared_ptr<Context>> make_context(const Use& use, Pem pem) {
  auto context = std::make_shared<Context>();
  context->pem = std::move(pem);
  std::string problem = load_pem(*context, use);
  if (problem.empty()) find_flaws(*context, use);
  ERR_clear_error();
  if (!problem.empty()) return failed(errc::invalid_options, std::move(problem));
  return context;
}

std::map<Flaw, std::string> flaws_of(const Context& context, const Use& use) {
  std::map<Flaw, std::string> flaws = context.lasting_flaws;
  const Validity::Seconds now = Validity::now();
  if (now < context.validity.begins || now >= context.validity.ends) {
    flaws[Flaw::time] = fmt::format("the certificate \"{}\" or its CA {}", use.files.certificate,
                                    now < context.validity.begins ? "is not valid yet" : "has expired");
  }
  return flaws;
}

std::string read_certificate_and_key(const Use& use, Pem& pem) {
  const std::string problem = read_pem("certificate", use.files.certificate, pem.certificate);
  return problem.empty() ? read_pem("key", use.files.key, pem.key) : problem;
}

std::string read_authorities(const Use& use, Pem& pem) {
  return use.demand == Use::Demand::nothing ? std::string() : read_pem("ca", use.files.ca, pem.ca);
}

}  // namespace libraft::tls
