// TlsFiles: the certificates of a node, for tcp_transport() and for an HTTP server.
#pragma once

#include <libraft/export.hpp>

#include <cstdint>
#include <string>

struct ssl_ctx_st;  ///< `SSL_CTX` of OpenSSL

namespace libraft {

/// @addtogroup run_a_node
/// @{

/// The files that identify a node, in PEM format. Certificates and revocation lists may also be in DER.
/// `raft-make-certificates` creates the files for tests.
///
/// New connections use changed files, so you can renew a certificate without a restart. All ports of a process that
/// name the same `certificate` and `key` switch together. If one of them cannot use the new files, the log says why,
/// and the old ones stay in use.
///
/// A certificate whose subject has the organizational unit `read-only` is for monitoring, and no node can use it. Each
/// other one belongs to an administrator, unless `require_administrator_mark` is set. See docs/operating/security.md.
struct TlsFiles {
  std::string certificate = {};  ///< the certificate of this node, followed by intermediate certificates, if any
  std::string key = {};          ///< the private key of the certificate, without a password
  /// The certificates of the authorities that may sign those of the other side, and their revocation lists, if any. A
  /// change also applies to open connections.
  std::string ca = {};
  /// Treats each certificate as read-only unless its own subject has the organizational unit `administrator`. The
  /// certificates of the nodes then need that mark too. Set it if your authority may drop `read-only` from a request.
  bool require_administrator_mark = false;
};

/// Reads the files, and returns a sentence that says what is wrong with them, or an empty string.
///
/// The key must belong to the certificate, and the certificate must be valid now and not revoked. Unless `name` is
/// empty, the files are those of a node, and must pass the checks of its peers: the certificate contains this DNS name,
/// comes from an authority in `ca`, is fit for servers and for clients, and is not read-only. An empty `ca` is not
/// checked.
[[nodiscard]] LIBRAFT_EXPORT std::string check_tls_files(const TlsFiles& files, const std::string& name = {});
/// Checks the files of an HTTP server in the same way. The certificate must be fit for servers, and may come from any
/// authority.
[[nodiscard]] LIBRAFT_EXPORT std::string check_https_files(const TlsFiles& files);

/// How often the ports of this process have refused a connection or a request because of the certificate of a client.
struct TlsRefusals {
  std::uint64_t no_certificate = 0;  ///< the client showed none, or did not use TLS
  std::uint64_t invalid = 0;         ///< it was expired, of another authority, or of another node, for example
  std::uint64_t revoked = 0;         ///< it was on a revocation list
  std::uint64_t read_only = 0;       ///< it was read-only, and the client asked for more
};
/// Returns the counts since the start of the process, for all of its transports and HTTP servers.
[[nodiscard]] LIBRAFT_EXPORT TlsRefusals tls_refusals();

/// Lets the OpenSSL context of an HTTP client treat intermediate authorities as the nodes do: it sends those that
/// follow `files.certificate`, and trusts those that it has loaded without their root. It also obeys the revocation
/// lists that it has loaded with them, and those in `files.ca`. Ignores a null context.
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
