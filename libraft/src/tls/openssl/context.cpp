#include "tls/openssl/context.hpp"

#include "platform/paths.hpp"
#include "tls/openssl/certificates.hpp"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <fmt/format.h>
#include <asio/ssl/error.hpp>

#include <algorithm>
#include <array>
#include <cerrno>
#include <ctime>
#include <fstream>
#include <string_view>
#include <system_error>
#include <utility>

namespace libraft::tls {
namespace {

/// Holds a million revocations, and ends the reading of a device.
constexpr std::size_t kPemBytesMax = 64u << 20;

std::string cannot_use(const char* option, const std::string& file, std::string_view reason) {
  return fmt::format("`tls.{}` is \"{}\", which cannot be used: {}", option, file, reason);
}

std::string read_pem(const char* option, const std::string& file, std::string& content) {
  content.clear();
  std::ifstream in(platform::path_of(file), std::ios::binary);
  std::array<char, 4096> piece{};
  while (in && content.size() <= kPemBytesMax) {
    in.read(piece.data(), piece.size());
    content.append(piece.data(), static_cast<std::size_t>(in.gcount()));
  }
  if (!in.eof()) return cannot_use(option, file, in ? "it is too large" : std::generic_category().message(errno));
  return content.empty() ? cannot_use(option, file, "it is empty") : std::string();
}

/// Loads the certificates and the revocation lists of `pem.ca`. Returns what is wrong with them.
std::string load_authorities(Context& context) {
  const std::string& text = context.pem.ca;
  const std::unique_ptr<BIO, decltype(&BIO_free)> in(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())),
                                                     &BIO_free);
  const auto no_password = [](char*, int, int, void*) { return 0; };
  STACK_OF(X509_INFO)* const items = in ? PEM_X509_INFO_read_bio(in.get(), nullptr, no_password, nullptr) : nullptr;
  X509_STORE* const store = SSL_CTX_get_cert_store(context.ssl.native_handle());
  bool is_loaded = items != nullptr;
  bool has_certificate = false;
  for (int i = 0; i < sk_X509_INFO_num(items) && is_loaded; ++i) {
    const X509_INFO* const item = sk_X509_INFO_value(items, i);
    if (item->x509 != nullptr) has_certificate = is_loaded = X509_STORE_add_cert(store, item->x509) == 1;
    if (item->crl == nullptr || !is_loaded) continue;
    is_loaded = X509_STORE_add_crl(store, item->crl) == 1;
    if (STACK_OF(X509_REVOKED)* const entries = X509_CRL_get_REVOKED(item->crl)) {
      sk_X509_REVOKED_sort(entries);  // otherwise the first look-up would, on any thread
      context.revocations += static_cast<std::size_t>(sk_X509_REVOKED_num(entries));
    }
  }
  sk_X509_INFO_pop_free(items, X509_INFO_free);
  const auto error = static_cast<int>(ERR_peek_last_error());
  ERR_clear_error();
  if (!is_loaded) return asio::error::get_ssl_category().message(error);
  return has_certificate ? "" : "it has no certificate in PEM format";
}

std::string load_pem(Context& context, const Use& use) {
  namespace ssl = asio::ssl;
  const TlsFiles& files = use.files;
  SSL_CTX* const handle = context.ssl.native_handle();
  SSL_CTX_set_min_proto_version(handle, TLS1_3_VERSION);
  // Each connection proves who it is, so none continues the session of another one.
  SSL_CTX_set_session_cache_mode(handle, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(handle, 0);
  trust_as_nodes_do(handle);
  std::error_code error;
  // OpenSSL would ask for a password on the terminal.
  context.ssl.set_password_callback([](std::size_t, ssl::context::password_purpose) { return std::string(); }, error);
  if (use.demand != Use::Demand::nothing) {
    const bool is_required = use.demand == Use::Demand::valid_certificate;
    context.ssl.set_verify_mode(ssl::verify_peer | (is_required ? ssl::verify_fail_if_no_peer_cert : 0), error);
    if (const std::string why = load_authorities(context); !why.empty()) return cannot_use("ca", files.ca, why);
  }
  if (context.ssl.use_certificate_chain(asio::buffer(context.pem.certificate), error); error) {
    return cannot_use("certificate", files.certificate, error.message());
  }
  if (context.ssl.use_private_key(asio::buffer(context.pem.key), ssl::context::pem, error); error) {
    return cannot_use("key", files.key, error.message());
  }
  // OpenSSL has compared the two only if they have the same algorithm.
  if (SSL_CTX_check_private_key(handle) != 1) {
    return fmt::format("`tls.key` is \"{}\", which does not belong to the certificate", files.key);
  }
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
  const Verdict verdict = verify(handle, own, intermediates);
  const auto add = [&](Flaw flaw, std::string_view what) {
    context.lasting_flaws.emplace(flaw, fmt::format("the certificate \"{}\" {}", use.files.certificate, what));
  };
  const bool is_peer = use.kind == Use::Kind::peer;
  if (verdict.error == X509_V_ERR_CERT_REVOKED) {
    add(Flaw::revoked, "or its CA is revoked in `tls.ca`");
  } else if (verdict.error != X509_V_OK && is_peer && use.demand != Use::Demand::nothing) {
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
    if (is_peer && is_read_only(each)) add(Flaw::read_only, whose + "is read-only, so it cannot be that of a node");
  }
  if (!can_sign_handshake(handle)) add(Flaw::unusable_key, "has a kind of key that TLS 1.3 cannot use");
}

}  // namespace

std::shared_ptr<Context> make_context(const Use& use, Pem pem, std::string& problem) {
  auto context = std::make_shared<Context>();
  context->pem = std::move(pem);
  problem = load_pem(*context, use);
  if (problem.empty()) find_flaws(*context, use);
  ERR_clear_error();
  return problem.empty() ? context : nullptr;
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
