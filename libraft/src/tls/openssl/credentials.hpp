// Credentials: the TLS context of a port, which follows its files while they are renewed.
#pragma once

#include "tls/openssl/renewal.hpp"

#include <libraft/export.hpp>
#include <libraft/logger.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>

namespace libraft::tls {

/// Takes part in the Renewal of its certificate, and logs what happens to it. Thread-safe, once load() has succeeded.
/// Only current() and tend() log.
class LIBRAFT_EXPORT Credentials {
 public:
  using Log = std::function<void(LogLevel, std::string_view)>;

  Credentials(Use use, Log log);
  ~Credentials();
  Credentials(const Credentials&) = delete;
  Credentials& operator=(const Credentials&) = delete;

  /// Reads the files, and returns what makes them unusable. Call it once, and first.
  [[nodiscard]] std::string load();
  /// Takes over changed files, and returns the context for a new connection.
  [[nodiscard]] std::shared_ptr<Context> current();
  /// Returns the context without looking at the files.
  [[nodiscard]] std::shared_ptr<Context> in_use() const { return renewal_->context_of(port_); }
  /// Takes over changed files, and warns of the end of the certificate. Call it about once a second.
  void tend();
  [[nodiscard]] std::chrono::system_clock::time_point expiry() const;
  [[nodiscard]] const TlsFiles& files() const { return port_.use.files; }

 private:
  void log_news();
  void warn_of_end(const Validity& validity);

  Renewal::Port port_;
  const std::shared_ptr<Renewal> renewal_;
  const Log log_;

  std::mutex mutex_;
  // By mutex_:
  std::uint64_t reported_ = 0;        // the number of the last report in the log
  std::weak_ptr<Context> described_;  // the log has the flaws of this one
  Validity::Seconds warn_at_;
};

/// Verifies the other end of an open connection again when the authorities or their revocations may have changed. An
/// expiry ends no connection. Use it on the strand of the connection.
class LIBRAFT_EXPORT Reverification {
 public:
  /// `context` is that of the handshake. `credentials` must outlive the calls of check().
  Reverification(const Credentials& credentials, std::shared_ptr<Context> context)
      : credentials_(credentials), context_(std::move(context)) {}

  /// Returns result(). Call it after the handshake only. It is cheap while the files stay the same.
  [[nodiscard]] long check(const SSL* connection);
  /// Returns X509_V_OK, or why the other end is no longer accepted. That is final.
  [[nodiscard]] long result() const { return result_; }

 private:
  const Credentials& credentials_;
  std::shared_ptr<Context> context_;
  long result_ = X509_V_OK;
};

}  // namespace libraft::tls
