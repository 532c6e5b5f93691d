#include "tls/openssl/certificates.hpp"

#include "tls/refusals.hpp"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <fmt/format.h>
#include <asio/ssl/error.hpp>

#include <algorithm>
#include <new>
#include <string_view>

namespace libraft::tls {
namespace {

std::string text_of(const ASN1_STRING* value) {
  const unsigned char* const bytes = ASN1_STRING_get0_data(value);
  return {bytes, bytes + ASN1_STRING_length(value)};
}

/// Returns the values of one kind of attribute in the subject, in UTF-8.
std::vector<std::string> subject_values(X509* certificate, int kind) {
  std::vector<std::string> values;
  auto* const subject = X509_get_subject_name(certificate);
  for (int at = X509_NAME_get_index_by_NID(subject, kind, -1); at >= 0;
       at = X509_NAME_get_index_by_NID(subject, kind, at)) {
    const ASN1_STRING* const value = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at));
    unsigned char* text = nullptr;
    const int size = ASN1_STRING_to_UTF8(&text, value);
    const auto release = [](unsigned char* bytes) { OPENSSL_free(bytes); };
    const std::unique_ptr<unsigned char, decltype(release)> owner(text, release);
    values.push_back(size < 0 ? text_of(value) : std::string(text, text + size));
  }
  return values;
}

/// Ignores letter case and separators, because another spelling of "read-only" must not make an administrator.
bool has_unit(X509* certificate, std::string_view letters) {
  for (std::string& unit : subject_values(certificate, NID_organizationalUnitName)) {
    std::erase_if(unit, [](char c) { return c == '-' || c == '_' || c == ' '; });
    for (char& c : unit) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
    if (unit == letters) return true;
  }
  return false;
}

/// Returns what `print` writes to a BIO.
template <class Print>
std::string printed_by(Print print) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> out(BIO_new(BIO_s_mem()), &BIO_free);
  if (!out) return {};
  print(out.get());
  std::string text(BIO_ctrl_pending(out.get()), ' ');
  return BIO_read(out.get(), text.data(), static_cast<int>(text.size())) > 0 ? text : std::string();
}

/// `kind` is GEN_DNS, GEN_URI, GEN_EMAIL or GEN_IPADD.
std::vector<std::string> alternative_names(X509* certificate, int kind) {
  const std::unique_ptr<GENERAL_NAMES, decltype(&GENERAL_NAMES_free)> entries(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)),
      &GENERAL_NAMES_free);
  std::vector<std::string> names;
  for (int i = 0; i < sk_GENERAL_NAME_num(entries.get()); ++i) {
    GENERAL_NAME* const entry = sk_GENERAL_NAME_value(entries.get(), i);
    if (entry->type != kind) continue;
    names.push_back(kind == GEN_IPADD ? printed_by([entry](BIO* out) { GENERAL_NAME_print(out, entry); })
                                      : text_of(entry->d.ia5));
  }
  return names;
}

bool is_self_signed(X509* certificate) {
  return (X509_get_extension_flags(certificate) & EXFLAG_SS) != 0;
}

/// Returns the trusted authorities whose key has signed the certificate. The store of `search` keeps them alive.
std::vector<X509*> trusted_issuers_of(X509_STORE_CTX* search, X509* certificate) {
  if (is_self_signed(certificate)) return {};
  const std::unique_ptr<STACK_OF(X509), Verdict::Free> named(
      X509_STORE_CTX_get1_certs(search, X509_get_issuer_name(certificate)));
  std::vector<X509*> issuers;
  for (int i = 0; i < sk_X509_num(named.get()); ++i) {
    X509* const each = sk_X509_value(named.get(), i);
    if (X509_verify(certificate, X509_get0_pubkey(each)) != 1) continue;
    if (is_self_signed(each)) return {each};  // a trusted root does not depend on its cross-signatures
    issuers.push_back(each);
  }
  return issuers;
}

struct ChainLink {
  X509* certificate = nullptr;
  X509* issuer = nullptr;  ///< null for a root, and if the issuer is unknown
};

/// Returns a verified chain and all trusted authorities above it. With X509_V_FLAG_PARTIAL_CHAIN, OpenSSL stops at the
/// first trusted one. The upper ones only restrict a certificate, so their dates and purposes do not matter.
std::vector<ChainLink> whole_chain(X509_STORE_CTX* search, const STACK_OF(X509) * chain) {
  std::vector<ChainLink> links;
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    if (i > 0) links.back().issuer = sk_X509_value(chain, i);
    links.push_back({sk_X509_value(chain, i)});
  }
  for (std::size_t i = 0; i < links.size(); ++i) {
    if (links[i].issuer != nullptr) continue;
    for (X509* const issuer : trusted_issuers_of(search, links[i].certificate)) {
      links[i].issuer = issuer;  // all have the same key
      // Authorities may have signed each other.
      const auto is_it = [issuer](const ChainLink& link) { return X509_cmp(link.certificate, issuer) == 0; };
      if (std::none_of(links.begin(), links.end(), is_it)) links.push_back({issuer});
    }
  }
  return links;
}

/// `issuer` is null if it is unknown. The signature only tells apart authorities that have the same name: the
/// lists themselves come from the trusted file.
bool is_listed(X509_STORE_CTX* search, X509* certificate, X509* issuer) {
  STACK_OF(X509_CRL)* const lists = X509_STORE_CTX_get1_crls(search, X509_get_issuer_name(certificate));
  bool is_found = false;
  for (int i = 0; i < sk_X509_CRL_num(lists) && !is_found; ++i) {
    X509_CRL* const list = sk_X509_CRL_value(lists, i);
    X509_REVOKED* entry = nullptr;
    is_found = X509_CRL_get0_by_cert(list, &entry, certificate) == 1 &&
               (issuer == nullptr || X509_CRL_verify(list, X509_get0_pubkey(issuer)) != 0);
  }
  sk_X509_CRL_pop_free(lists, X509_CRL_free);
  return is_found;
}

/// X509_V_FLAG_CRL_CHECK would refuse everyone whose authority has no list, or one that is past its next update.
int verify_with_revocations(X509_STORE_CTX* search, void*) {
  if (X509_verify_cert(search) != 1) return 0;
  int error = X509_V_OK;
  ERR_set_mark();
  try {
    for (const auto& [certificate, issuer] : whole_chain(search, X509_STORE_CTX_get0_chain(search))) {
      if (!is_self_signed(certificate) && is_listed(search, certificate, issuer)) error = X509_V_ERR_CERT_REVOKED;
    }
  } catch (const std::bad_alloc&) {  // it must not pass through OpenSSL
    error = X509_V_ERR_OUT_OF_MEM;
  }
  ERR_pop_to_mark();
  if (error != X509_V_OK) X509_STORE_CTX_set_error(search, error);
  return error == X509_V_OK ? 1 : 0;
}

/// With X509_V_FLAG_NO_CHECK_TIME, OpenSSL would no longer prefer the issuers that are valid now.
int ignore_time(int is_fine, X509_STORE_CTX* search) {
  const int error = X509_STORE_CTX_get_error(search);
  return error == X509_V_ERR_CERT_HAS_EXPIRED || error == X509_V_ERR_CERT_NOT_YET_VALID ? 1 : is_fine;
}

int reason_of_openssl(std::error_code error) {
  if (error.category() != asio::error::get_ssl_category()) return 0;
  return ERR_GET_REASON(static_cast<unsigned long>(error.value()));
}

}  // namespace

bool has_name(X509* certificate, const std::string& name) {
  // OpenSSL would take an empty name, or one that begins with a dot, as a pattern.
  if (certificate == nullptr || name.empty() || name.front() == '.') return false;
  constexpr unsigned kFlags = X509_CHECK_FLAG_NO_WILDCARDS | X509_CHECK_FLAG_NEVER_CHECK_SUBJECT;
  return X509_check_host(certificate, name.data(), name.size(), kFlags, nullptr) == 1;
}

std::vector<std::string> dns_names_of(X509* certificate) {
  return alternative_names(certificate, GEN_DNS);
}

std::string holder_of(X509* certificate) {
  for (const std::string& name : subject_values(certificate, NID_commonName)) {
    if (!name.empty()) return name;
  }
  for (const int kind : {GEN_DNS, GEN_URI, GEN_EMAIL, GEN_IPADD}) {
    for (const std::string& name : alternative_names(certificate, kind)) {
      if (!name.empty()) return name;
    }
  }
  return printed_by([&](BIO* out) { X509_NAME_print_ex(out, X509_get_subject_name(certificate), 0, XN_FLAG_RFC2253); });
}

std::string serial_of(X509* certificate) {
  std::string text;
  for (const char byte : text_of(X509_get0_serialNumber(certificate))) {
    text += fmt::format("{:02X}", static_cast<unsigned char>(byte));
  }
  return text;
}

bool is_read_only(X509* certificate) {
  return has_unit(certificate, "readonly");
}

bool is_read_only(const SSL_CTX* context, const STACK_OF(X509) * chain) {
  const std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)> search(X509_STORE_CTX_new(),
                                                                               &X509_STORE_CTX_free);
  if (!search || X509_STORE_CTX_init(search.get(), SSL_CTX_get_cert_store(context), nullptr, nullptr) != 1) return true;
  const std::vector<ChainLink> links = whole_chain(search.get(), chain);
  ERR_clear_error();
  return std::any_of(links.begin(), links.end(), [](const ChainLink& link) { return is_read_only(link.certificate); });
}

bool is_read_only(const SSL* connection) {
  return is_read_only(SSL_get_SSL_CTX(connection), SSL_get0_verified_chain(connection));
}

bool lacks_required_mark(const TlsFiles& files, X509* certificate) {
  return files.require_administrator_mark && (certificate == nullptr || !has_unit(certificate, "administrator"));
}

void trust_as_nodes_do(SSL_CTX* context) {
  X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);
  SSL_CTX_set_cert_verify_callback(context, &verify_with_revocations, nullptr);
}

Verdict verify(SSL_CTX* context, X509* certificate, STACK_OF(X509) * intermediates, Holder holder) {
  const std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)> search(X509_STORE_CTX_new(),
                                                                               &X509_STORE_CTX_free);
  Verdict verdict{X509_V_ERR_OUT_OF_MEM, nullptr};
  if (search && X509_STORE_CTX_init(search.get(), SSL_CTX_get_cert_store(context), certificate, intermediates) == 1) {
    X509_STORE_CTX_set_flags(search.get(), X509_V_FLAG_PARTIAL_CHAIN);
    X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(search.get()), SSL_CTX_get_security_level(context));
    X509_VERIFY_PARAM_set_trust(X509_STORE_CTX_get0_param(search.get()),
                                holder == Holder::server ? X509_TRUST_SSL_SERVER : X509_TRUST_SSL_CLIENT);
    X509_STORE_CTX_set_verify_cb(search.get(), &ignore_time);
    const bool is_accepted = verify_with_revocations(search.get(), nullptr) == 1;
    const int error = X509_STORE_CTX_get_error(search.get());
    if (is_accepted || error != X509_V_OK) verdict.error = is_accepted ? X509_V_OK : error;
    if (is_accepted || error == X509_V_ERR_CERT_REVOKED) verdict.chain.reset(X509_STORE_CTX_get1_chain(search.get()));
  }
  ERR_clear_error();
  return verdict;
}

void count_failed_handshake(const SSL* connection, std::error_code error) {
  if (SSL_is_server(connection) == 0) return;
  if (const long result = SSL_get_verify_result(connection); result != X509_V_OK) {
    count(result == X509_V_ERR_CERT_REVOKED ? Refusal::revoked : Refusal::invalid);
  } else if (is_plain_text(error) || reason_of_openssl(error) == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE) {
    count(Refusal::no_certificate);
  }
}

bool is_plain_text(std::error_code error) {
  // OpenSSL recognizes only some methods of HTTP, and takes the others for an unknown version of TLS.
  const int reason = reason_of_openssl(error);
  return reason == SSL_R_HTTP_REQUEST || reason == SSL_R_WRONG_VERSION_NUMBER;
}

}  // namespace libraft::tls
