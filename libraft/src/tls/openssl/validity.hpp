// When the certificates of a node are valid.
#pragma once

#include <openssl/ssl.h>

#include <chrono>

namespace libraft::tls {

/// The time in which a certificate and all of its authorities are valid.
struct Validity {
  using Seconds = std::chrono::sys_seconds;

  Seconds begins = Seconds::min();
  Seconds ends = Seconds::max();

  [[nodiscard]] bool contains(Seconds time) const { return begins <= time && time < ends; }
};

/// Returns the validity of the own certificate of `context`. Trusted authorities that did not sign it do not count.
[[nodiscard]] Validity validity_of(SSL_CTX* context);

}  // namespace libraft::tls
