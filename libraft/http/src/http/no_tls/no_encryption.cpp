// Takes the place of the folder tls if libraft is built without OpenSSL.
#include "http/encryption.hpp"

namespace libraft::http {

Expected<std::unique_ptr<TlsAcceptor>> tls_acceptor(const HttpServerOptions&) {
  return failed(errc::invalid_options,
                "`tls` is set, but this libraft was built without TLS. Build it with OpenSSL and LIBRAFT_TLS=ON");
}

}  // namespace libraft::http
