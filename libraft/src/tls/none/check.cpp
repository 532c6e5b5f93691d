// Takes the place of the folder openssl if libraft is built without OpenSSL.
#include <libraft/tls.hpp>

#include "tls/client.hpp"

namespace libraft {

std::string check_tls_files(const TlsFiles&, const std::string&) {
  return "this libraft was built without TLS. Build it with OpenSSL and LIBRAFT_TLS=ON";
}

std::string check_https_files(const TlsFiles& files) {
  return check_tls_files(files);
}

void allow_intermediates(ssl_ctx_st*, const TlsFiles&) {}

tls::ClientCheck tls::check_client_files(const TlsFiles& files) {
  return {files.certificate.empty() ? std::string() : check_tls_files(files)};
}

bool tls::load_client_files(ssl_ctx_st*, const TlsFiles&) {
  return false;
}

}  // namespace libraft
