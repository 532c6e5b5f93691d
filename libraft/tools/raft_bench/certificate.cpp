#include "certificate.hpp"

#include <fmt/format.h>
#include <openssl/ec.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <memory>
#include <stdexcept>

namespace libraft::bench {
namespace {

constexpr long kValidSeconds = 365L * 24 * 3600;

void require_openssl(bool is_done, const std::string& step) {
  if (!is_done) throw std::runtime_error("OpenSSL cannot " + step);
}

template <class Object, class Free>
std::unique_ptr<Object, Free> own(Object* object, Free free, const std::string& step) {
  require_openssl(object != nullptr, step);
  return {object, free};
}

auto make_key() {
  const auto context = own(EVP_PKEY_CTX_new_id(EVP_PKEY_EC, nullptr), EVP_PKEY_CTX_free, "make a key");
  EVP_PKEY* key = nullptr;
  require_openssl(EVP_PKEY_keygen_init(context.get()) > 0 &&
                      EVP_PKEY_CTX_ctrl_str(context.get(), "ec_paramgen_curve", "P-256") > 0 &&
                      EVP_PKEY_keygen(context.get(), &key) > 0,
                  "make a key");
  return own(key, EVP_PKEY_free, "make a key");
}

auto self_signed(EVP_PKEY& key, const std::string& names) {
  auto certificate = own(X509_new(), X509_free, "make a certificate");
  X509* const it = certificate.get();
  const auto extension = own(X509V3_EXT_nconf_nid(nullptr, nullptr, NID_subject_alt_name, names.c_str()),
                             X509_EXTENSION_free, "encode the names of the nodes");
  const auto subject = own(X509_NAME_new(), X509_NAME_free, "make a certificate");
  const auto* const common_name = reinterpret_cast<const unsigned char*>("raft_bench");
  require_openssl(X509_NAME_add_entry_by_txt(subject.get(), "CN", MBSTRING_ASC, common_name, -1, -1, 0) > 0 &&
                      X509_set_subject_name(it, subject.get()) > 0 && X509_set_issuer_name(it, subject.get()) > 0 &&
                      X509_set_version(it, 2) > 0 && ASN1_INTEGER_set(X509_get_serialNumber(it), 1) > 0 &&
                      X509_gmtime_adj(X509_getm_notBefore(it), -60) != nullptr &&
                      X509_gmtime_adj(X509_getm_notAfter(it), kValidSeconds) != nullptr &&
                      X509_add_ext(it, extension.get(), -1) > 0 && X509_set_pubkey(it, &key) > 0 &&
                      X509_sign(it, &key, EVP_sha256()) > 0,
                  "make a certificate");
  return certificate;
}

}  // namespace

TlsFiles make_certificate(const std::string& folder, std::span<const Peer> peers) {
  std::string names;
  for (const Peer& peer : peers) names += fmt::format("{}DNS:{}", names.empty() ? "" : ",", peer.id.value);
  const auto key = make_key();
  const auto certificate = self_signed(*key, names);

  TlsFiles files{.certificate = folder + "/nodes.pem", .key = folder + "/nodes.key", .ca = folder + "/nodes.pem"};
  const auto key_file = own(BIO_new_file(files.key.c_str(), "w"), BIO_free, "create " + files.key);
  const auto file = own(BIO_new_file(files.certificate.c_str(), "w"), BIO_free, "create " + files.certificate);
  require_openssl(PEM_write_bio_PrivateKey(key_file.get(), key.get(), nullptr, nullptr, 0, nullptr, nullptr) > 0 &&
                      PEM_write_bio_X509(file.get(), certificate.get()) > 0,
                  "write into " + folder);
  return files;
}

}  // namespace libraft::bench
