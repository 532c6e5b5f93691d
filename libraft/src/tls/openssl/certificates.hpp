// What a certificate says, and whether the authorities of a context accept it.
#pragma once

#include <libraft/export.hpp>
#include <libraft/tls.hpp>

#include <openssl/ssl.h>

#include <memory>
#include <string>
#include <system_error>
#include <vector>

namespace libraft::tls {

/// Only DNS names count, and no wildcards, because each node needs a name of its own.
[[nodiscard]] bool has_name(X509* certificate, const std::string& name);
[[nodiscard]] std::vector<std::string> dns_names_of(X509* certificate);
/// Returns the common name, or else the first DNS name, URI or other alternative name, or else the whole subject.
/// It may contain any character.
[[nodiscard]] LIBRAFT_EXPORT std::string holder_of(X509* certificate);
/// Returns the serial number in hexadecimal, as the program openssl prints it.
[[nodiscard]] LIBRAFT_EXPORT std::string serial_of(X509* certificate);

/// Returns true if the subject has the organizational unit "read-only".
[[nodiscard]] bool is_read_only(X509* certificate);
/// Also looks at the authorities, in a verified chain and above it in `context`. Otherwise, a read-only certificate
/// that may sign others could make an administrator.
[[nodiscard]] bool is_read_only(const SSL_CTX* context, const STACK_OF(X509) * chain);
/// Does the same for the other end of a connection, with the authorities of its handshake.
[[nodiscard]] LIBRAFT_EXPORT bool is_read_only(const SSL* connection);
/// Returns true if `files` demand the organizational unit "administrator", and the subject lacks it. The mark of an
/// authority does not count, because it would pass to the certificates from which the authority has dropped
/// "read-only".
[[nodiscard]] LIBRAFT_EXPORT bool lacks_required_mark(const TlsFiles& files, X509* certificate);

/// Lets `context` trust its authorities even without their root, and obey the revocation lists that it has loaded.
void trust_as_nodes_do(SSL_CTX* context);

struct Verdict {
  struct Free {
    void operator()(STACK_OF(X509) * certificates) const { sk_X509_pop_free(certificates, X509_free); }
  };

  long error = X509_V_OK;
  /// From the certificate to a trusted authority. Null if there is no such path.
  std::unique_ptr<STACK_OF(X509), Free> chain;
};

/// The end of a connection that shows a certificate.
enum class Holder { client, server };

/// Verifies a certificate as a handshake with `context` would, except for its own purposes and for the time. An
/// authority that is a TRUSTED CERTIFICATE may be trusted for one kind of holder only. For the other kind, the error is
/// X509_V_ERR_CERT_REJECTED.
[[nodiscard]] Verdict verify(SSL_CTX* context, X509* certificate, STACK_OF(X509) * intermediates, Holder holder);

/// Counts a handshake that has ended with `error`, if this end is the server and has refused the client.
LIBRAFT_EXPORT void count_failed_handshake(const SSL* connection, std::error_code error);
/// Says whether the other end has sent something else than TLS.
[[nodiscard]] LIBRAFT_EXPORT bool is_plain_text(std::error_code error);

}  // namespace libraft::tls
