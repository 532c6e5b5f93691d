// Takes the place of the folder tls if libraft is built without OpenSSL.
#include "http/encryption.hpp"

namespace libraft::readable {

std::unique_ptr<TlsAcceptor> tls_acceptor(const HttpServerOptions&, std::string& problem) {
  problem = "`tls` is set, but this libraft was built without TLS. Build it with OpenSSL and LIBRAFT_TLS=ON";
  return nullptr;
}

}  // namespace libraft::readable
