// Bundle: the parts of one TLS file. OpenSSL's own reader skips all that it does not recognize, even a revocation list.
#pragma once

#include <openssl/x509.h>

#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace libraft::tls {

/// Each byte of the file is white space, is in a comment, or is accounted for by one of the fields.
struct Bundle {
  struct Free {
    void operator()(X509* certificate) const { X509_free(certificate); }
    void operator()(X509_CRL* list) const { X509_CRL_free(list); }
  };
  struct Block {
    std::string label;  ///< such as "PRIVATE KEY"
    std::string pem;    ///< the whole block, in ASCII and without indentation
  };

  std::vector<std::unique_ptr<X509, Free>> certificates;
  std::vector<std::unique_ptr<X509_CRL, Free>> lists;
  std::vector<Block> others;
  std::string damage;  ///< describes the first block of PEM that is malformed, if any
  std::string unread;  ///< describes the first data outside the blocks that is no comment, if any
};

/// Reads any sequence of DER and PEM. PEM may be indented.
[[nodiscard]] Bundle read_bundle(std::string_view bytes);

}  // namespace libraft::tls
