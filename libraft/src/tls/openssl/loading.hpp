// Loads TLS files into a context of OpenSSL, and tells which parts of them have no effect.
#pragma once

#include "tls/openssl/bundle.hpp"

#include <libraft/tls.hpp>

#include <cstddef>
#include <string>
#include <vector>

namespace libraft::tls {

/// The contents of TlsFiles, as they are on the disk.
struct Pem {
  std::string certificate;
  std::string key;
  std::string ca;
};

struct Findings {
  std::size_t revocations = 0;        ///< the entries of the lists in `ca` that have an effect
  std::string unread;                 ///< a sentence on a part of `ca` that may hide revocations, or empty
  std::vector<std::string> warnings;  ///< sentences on the other parts that have no effect
};

/// Makes the first certificate the own one, and the others its intermediates. Returns false if that fails.
[[nodiscard]] bool use_chain(ssl_ctx_st* context, const Bundle& chain);

// Each of the following functions returns a sentence if it fails, and otherwise an empty string.

/// `option` is the name of the field of TlsFiles.
[[nodiscard]] std::string read_pem(const char* option, const std::string& file, std::string& content);
/// Loads the certificates and the revocation lists of `pem.ca`.
[[nodiscard]] std::string load_authorities(ssl_ctx_st* context, const TlsFiles& files, const Pem& pem,
                                           Findings& findings);
/// Loads the own certificate, its intermediates and its key.
[[nodiscard]] std::string load_identity(ssl_ctx_st* context, const TlsFiles& files, const Pem& pem, Findings& findings);

}  // namespace libraft::tls
