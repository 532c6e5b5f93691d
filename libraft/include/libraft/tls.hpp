// TlsFiles: the certificates of a node, for tcp_transport() and for an HTTP server.
#pragma once

#include <libraft/export.hpp>

#include <string>

struct ssl_ctx_st;  ///< `SSL_CTX` of OpenSSL

namespace libraft {

/// @addtogroup run_a_node
/// @{

/// The files that identify a node, in PEM format. `scripts/make-certificates.sh` creates them for tests.
///
/// New connections use changed files, so you can renew a certificate without a restart. If a new file is invalid, the
/// log says why, and the old one stays in use.
struct TlsFiles {
  std::string certificate = {};  ///< the certificate of this node, followed by intermediate certificates, if any
  std::string key = {};          ///< the private key of the certificate, without a password
  std::string ca = {};           ///< the certificates of the authorities that may sign those of the other side
};

/// Reads the files, and returns a sentence that says what is wrong with them, or an empty string.
///
/// The key must belong to the certificate, and the certificate must be valid now. Unless `name` is empty, the
/// certificate must contain this DNS name. An empty `ca` is not checked.
[[nodiscard]] LIBRAFT_EXPORT std::string check_tls_files(const TlsFiles& files, const std::string& name = {});

/// Lets the OpenSSL context of an HTTP client treat intermediate authorities as the nodes do: it sends those that
/// follow `files.certificate`, and trusts those that it has loaded without their root. Ignores a null context.
LIBRAFT_EXPORT void allow_intermediates(ssl_ctx_st* context, const TlsFiles& files);
/// Does the same for an `httplib::SSLClient` with OpenSSL, whose accessor depends on the version of cpp-httplib.
template <class Client>
void allow_intermediates_in(Client& client, const TlsFiles& files) {
  if constexpr (requires { client.tls_context(); }) {
    allow_intermediates(static_cast<ssl_ctx_st*>(client.tls_context()), files);
  } else {
    allow_intermediates(client.ssl_context(), files);
  }
}

/// @}

}  // namespace libraft
