#include "tls/openssl/loading.hpp"

#include "platform/paths.hpp"
#include "tls/openssl/bundle.hpp"
#include "tls/openssl/certificates.hpp"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <fmt/format.h>

#include <array>
#include <cerrno>
#include <fstream>
#include <memory>
#include <string_view>
#include <system_error>

namespace libraft::tls {
namespace {

/// Holds a million revocations, and ends the reading of a device.
constexpr std::size_t kPemBytesMax = 64u << 20;

std::string cannot_use(const char* option, const std::string& file, std::string_view reason) {
  return fmt::format("`tls.{}` is \"{}\", which cannot be used: {}", option, file, reason);
}

std::string partly_used(const char* option, const std::string& file, std::string_view reason) {
  return fmt::format("`tls.{}` is \"{}\", of which a part has no effect: {}", option, file, reason);
}

std::string last_reason_of_openssl() {
  const char* const reason = ERR_reason_error_string(ERR_peek_last_error());
  return reason == nullptr ? "OpenSSL refuses it" : reason;
}

std::string unused_block(const Bundle::Block& block) {
  return fmt::format("it has a block of the type \"{}\"", block.label);
}

/// Returns why a file that must have certificates is unusable.
std::string problem_of_certificates(const Bundle& bundle) {
  if (!bundle.damage.empty() || !bundle.certificates.empty()) return bundle.damage;
  const std::string cause = bundle.others.empty() ? bundle.unread : unused_block(bundle.others.front());
  return "it has no certificate in PEM or DER format" + (cause.empty() ? "" : "; " + cause);
}

/// Returns an authority in the file with the name of the issuer of the list, if none with that name has signed it.
X509* false_issuer_of(X509_CRL* list, const Bundle& bundle) {
  X509* named = nullptr;
  for (const auto& each : bundle.certificates) {
    if (X509_NAME_cmp(X509_get_subject_name(each.get()), X509_CRL_get_issuer(list)) != 0) continue;
    if (X509_CRL_verify(list, X509_get0_pubkey(each.get())) != 0) return nullptr;
    named = each.get();
  }
  return named;
}

/// Counts the entries of an indirect list that concern another authority than its issuer. An entry that names an
/// authority does so for the following ones too (RFC 5280, §5.3.3), so the list must not be sorted yet.
std::size_t count_indirect_entries(X509_CRL* list) {
  STACK_OF(X509_REVOKED)* const entries = X509_CRL_get_REVOKED(list);
  std::size_t count = 0;
  bool is_own = true;
  for (int i = 0; i < sk_X509_REVOKED_num(entries); ++i) {
    const std::unique_ptr<GENERAL_NAMES, decltype(&GENERAL_NAMES_free)> names(
        static_cast<GENERAL_NAMES*>(
            X509_REVOKED_get_ext_d2i(sk_X509_REVOKED_value(entries, i), NID_certificate_issuer, nullptr, nullptr)),
        &GENERAL_NAMES_free);
    if (names) is_own = false;
    for (int k = 0; k < sk_GENERAL_NAME_num(names.get()) && !is_own; ++k) {
      int type = 0;
      const void* const name = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names.get(), k), &type);
      is_own =
          type == GEN_DIRNAME && X509_NAME_cmp(static_cast<const X509_NAME*>(name), X509_CRL_get_issuer(list)) == 0;
    }
    if (!is_own) ++count;
  }
  return count;
}

std::string load_key(SSL_CTX* context, const Bundle& bundle) {
  std::string text;
  for (const Bundle::Block& block : bundle.others) text += block.pem;
  const std::unique_ptr<BIO, decltype(&BIO_free)> in(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())),
                                                     &BIO_free);
  // OpenSSL would ask for a password on the terminal.
  const auto no_password = [](char*, int, int, void*) { return 0; };
  const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key(
      in ? PEM_read_bio_PrivateKey(in.get(), nullptr, no_password, nullptr) : nullptr, &EVP_PKEY_free);
  if (key) return SSL_CTX_use_PrivateKey(context, key.get()) == 1 ? "" : last_reason_of_openssl();
  if (text.find("ENCRYPTED") != std::string::npos) return "the key has a password";
  return bundle.damage.empty() ? "it has no valid private key in PEM format" : bundle.damage;
}

/// One file may serve as several of the three, so a part is unused only if none of them takes it.
std::vector<std::string> unused_parts(const Bundle& bundle, const std::string& content, const Pem& pem) {
  std::vector<std::string> parts;
  if (!bundle.damage.empty()) parts.push_back(bundle.damage);
  if (content != pem.ca) {
    if (!bundle.unread.empty()) parts.push_back(bundle.unread);
    if (!bundle.lists.empty()) parts.emplace_back("a revocation list counts only in the file of the CAs");
    if (!bundle.certificates.empty() && content != pem.certificate) parts.emplace_back("it has a certificate");
  }
  bool needs_key = content == pem.key;
  for (const Bundle::Block& block : bundle.others) {
    if (needs_key && block.label == "EC PARAMETERS") continue;  // `openssl ecparam -genkey` repeats the curve
    if (needs_key && block.label.ends_with("PRIVATE KEY")) {
      needs_key = false;
    } else {
      parts.push_back(unused_block(block));
    }
  }
  return parts;
}

}  // namespace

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

std::string load_authorities(SSL_CTX* context, const TlsFiles& files, const Pem& pem, Findings& findings) {
  const Bundle bundle = read_bundle(pem.ca);
  if (const std::string why = problem_of_certificates(bundle); !why.empty()) return cannot_use("ca", files.ca, why);
  X509_STORE* const store = SSL_CTX_get_cert_store(context);
  // The lists come first, so that no authority is trusted without them after a failure.
  for (const auto& list : bundle.lists) {
    if (X509_STORE_add_crl(store, list.get()) != 1) return cannot_use("ca", files.ca, last_reason_of_openssl());
    X509* const issuer = false_issuer_of(list.get(), bundle);
    if (issuer != nullptr) {
      findings.warnings.push_back(
          partly_used("ca", files.ca,
                      fmt::format("a revocation list of \"{}\" lacks the signature of that CA", holder_of(issuer))));
    }
    const std::size_t indirect = count_indirect_entries(list.get());
    if (indirect != 0) {
      findings.unread = partly_used("ca", files.ca,
                                    "an indirect revocation list names certificates of another CA than its issuer, "
                                    "which stay valid. Use a list that their own CA has signed");
    }
    if (STACK_OF(X509_REVOKED)* const entries = X509_CRL_get_REVOKED(list.get())) {
      sk_X509_REVOKED_sort(entries);  // otherwise the first look-up would, on any thread
      if (issuer == nullptr) findings.revocations += static_cast<std::size_t>(sk_X509_REVOKED_num(entries)) - indirect;
    }
  }
  for (const auto& each : bundle.certificates) {
    if (X509_STORE_add_cert(store, each.get()) != 1) return cannot_use("ca", files.ca, last_reason_of_openssl());
  }
  if (!bundle.unread.empty()) findings.unread = partly_used("ca", files.ca, bundle.unread);
  for (const Bundle::Block& block : bundle.others) {
    const std::string sentence = partly_used("ca", files.ca, unused_block(block));
    if (!block.label.ends_with(" KEY") && !block.label.ends_with(" PARAMETERS") && !block.label.ends_with(" REQUEST")) {
      findings.unread = sentence;  // PKCS #7, for example, can hold revocation lists
    } else if (pem.ca != pem.key && pem.ca != pem.certificate) {
      findings.warnings.push_back(sentence);
    }
  }
  return {};
}

std::string load_identity(SSL_CTX* context, const TlsFiles& files, const Pem& pem, Findings& findings) {
  const Bundle chain = read_bundle(pem.certificate);
  std::string why = problem_of_certificates(chain);
  if (why.empty() && !use_chain(context, chain)) why = last_reason_of_openssl();
  if (!why.empty()) return cannot_use("certificate", files.certificate, why);
  const Bundle key = read_bundle(pem.key);
  why = load_key(context, key);
  if (!why.empty()) return cannot_use("key", files.key, why);
  // OpenSSL has compared the two only if they have the same algorithm.
  if (SSL_CTX_check_private_key(context) != 1) {
    return fmt::format("`tls.key` is \"{}\", which does not belong to the certificate", files.key);
  }
  for (const std::string& part : unused_parts(chain, pem.certificate, pem)) {
    findings.warnings.push_back(partly_used("certificate", files.certificate, part));
  }
  if (pem.key == pem.certificate) return {};
  for (const std::string& part : unused_parts(key, pem.key, pem)) {
    findings.warnings.push_back(partly_used("key", files.key, part));
  }
  return {};
}

bool use_chain(SSL_CTX* context, const Bundle& chain) {
  bool is_used = !chain.certificates.empty() &&
                 SSL_CTX_use_certificate(context, chain.certificates.front().get()) == 1 &&
                 SSL_CTX_clear_chain_certs(context) == 1;
  for (std::size_t i = 1; i < chain.certificates.size() && is_used; ++i) {
    is_used = SSL_CTX_add1_chain_cert(context, chain.certificates[i].get()) == 1;
  }
  return is_used;
}

}  // namespace libraft::tls
