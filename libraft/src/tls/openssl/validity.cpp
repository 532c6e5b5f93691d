#include "tls/openssl/validity.hpp"

#include <openssl/err.h>
#include <openssl/x509_vfy.h>

#include <algorithm>
#include <ctime>
#include <memory>

namespace libraft::tls {
namespace {

/// An unreadable time counts as long ago.
Validity::Seconds seconds_of(const ASN1_TIME* time) {
  std::tm parts{};
  if (ASN1_TIME_to_tm(time, &parts) != 1) return {};
  return Validity::Seconds(std::chrono::seconds(::timegm(&parts)));
}

void narrow(Validity& validity, const X509* certificate) {
  validity.begins = std::max(validity.begins, seconds_of(X509_get0_notBefore(certificate)));
  validity.ends = std::min(validity.ends, seconds_of(X509_get0_notAfter(certificate)));
}

}  // namespace

Validity validity_of(SSL_CTX* context) {
  X509* const own = SSL_CTX_get0_certificate(context);
  Validity validity;
  narrow(validity, own);
  STACK_OF(X509)* presented = nullptr;
  SSL_CTX_get0_chain_certs(context, &presented);
  const std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)> search(X509_STORE_CTX_new(),
                                                                               &X509_STORE_CTX_free);
  if (!search || X509_STORE_CTX_init(search.get(), SSL_CTX_get_cert_store(context), own, presented) != 1)
    return validity;
  X509_STORE_CTX_set_flags(search.get(), X509_V_FLAG_PARTIAL_CHAIN);
  X509_verify_cert(search.get());  // it leaves the chain that it has found, also if that is not valid
  ERR_clear_error();
  const STACK_OF(X509)* const chain = X509_STORE_CTX_get0_chain(search.get());
  for (int i = 0; i < sk_X509_num(chain); ++i) narrow(validity, sk_X509_value(chain, i));
  return validity;
}

}  // namespace libraft::tls
