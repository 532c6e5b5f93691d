// The TLS files of an HTTP client. cpp-httplib would load them with OpenSSL, which skips all that is not plain PEM.
#pragma once

#include <libraft/export.hpp>
#include <libraft/tls.hpp>

#include <string>
#include <vector>

namespace libraft::tls {

struct ClientCheck {
  std::string problem = {};                ///< why the files must not be used, or empty
  std::vector<std::string> warnings = {};  ///< about parts of the files that have no effect
};

/// Checks the files as check_tls_files() does. A client may have no certificate, and no file `ca`.
[[nodiscard]] LIBRAFT_EXPORT ClientCheck check_client_files(const TlsFiles& files);

/// Loads the files as a node does. If that fails, so does the handshake. Returns false if it has not tried,
/// because the context is null or libraft was built without TLS.
[[nodiscard]] LIBRAFT_EXPORT bool load_client_files(ssl_ctx_st* context, const TlsFiles& files);

/// Does the same for an `httplib::SSLClient` that was constructed without files.
template <class Client>
void set_up_client(Client& client, const TlsFiles& files) {
  ssl_ctx_st* context = nullptr;
  if constexpr (requires { client.tls_context(); }) {
    context = static_cast<ssl_ctx_st*>(client.tls_context());
  } else {
    context = client.ssl_context();
  }
  if (load_client_files(context, files)) {
    // Without a path, cpp-httplib adds the authorities of the system. Passed as a folder, the file adds nothing.
    client.set_ca_cert_path("", files.ca);
  } else {
    client.set_ca_cert_path(files.ca);
  }
}

}  // namespace libraft::tls
