// Context: the TLS files of one port as they were at one time, and what the other side would object to.
#pragma once

#include "base/expected.hpp"
#include "tls/openssl/loading.hpp"

#include <libraft/tls.hpp>

#include <asio/ssl/context.hpp>

#include <atomic>
#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>

namespace libraft::tls {

/// How a port uses its files.
struct Use {
  enum class Kind {
    any,     ///< unknown, or a client
    server,  ///< `files.ca` is for its clients, which may trust other authorities
    peer,    ///< server and client, and the other side trusts `files.ca` too
  };
  /// What the other side must show.
  enum class Demand { nothing, valid_certificate_or_none, valid_certificate };

  TlsFiles files;
  Kind kind = Kind::any;
  Demand demand = Demand::valid_certificate;
  std::optional<std::string> name = {};  ///< the DNS name that the own certificate must contain
};

/// The time in which a certificate and all of its authorities are valid.
struct Validity {
  using Seconds = std::chrono::sys_seconds;

  Seconds begins = Seconds::min();
  Seconds ends = Seconds::max();

  [[nodiscard]] static Seconds now() { return std::chrono::floor<Seconds::duration>(std::chrono::system_clock::now()); }
};

/// A reason for the other side to refuse the own certificate, or a part of `ca` that may hide revocations.
enum class Flaw { time, untrusted, revoked, no_server, no_client, read_only, unusable_key, unread_part };

/// Speaks TLS 1.3. Only `is_replaced` changes after make_context(), so any thread may use it.
struct Context {
  Pem pem;
  asio::ssl::context ssl{asio::ssl::context::tls};
  Validity validity;
  Findings findings;
  std::map<Flaw, std::string> lasting_flaws;  ///< all but Flaw::time, each with a sentence
  std::atomic<bool> is_replaced{false};       ///< tells open connections to verify the other side again
};

/// Fails if the contents are malformed or do not belong together.
[[nodiscard]] Expected<std::shared_ptr<Context>> make_context(const Use& use, Pem pem);
/// Returns why the other side would refuse the certificate now, each with a sentence.
[[nodiscard]] std::map<Flaw, std::string> flaws_of(const Context& context, const Use& use);

/// Each of these reads files into `pem`. It returns a sentence if that fails, and otherwise an empty string.
[[nodiscard]] std::string read_certificate_and_key(const Use& use, Pem& pem);
[[nodiscard]] std::string read_authorities(const Use& use, Pem& pem);

}  // namespace libraft::tls
