// Credentials: the TLS context of a node, which follows its files while they are renewed.
#pragma once

#include "tls/openssl/validity.hpp"

#include <libraft/export.hpp>
#include <libraft/logger.hpp>
#include <libraft/tls.hpp>

#include <asio/ssl/context.hpp>

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace libraft::tls {

/// Only DNS names count, and no wildcards, because each node needs a name of its own.
[[nodiscard]] bool has_name(X509* certificate, const std::string& name);

/// Speaks TLS 1.3, and demands a certificate of the other side if `demands_certificate` is set.
///
/// Invariant: the context has the newest files that were valid together. Files that are not valid now replace only
/// others of that kind. Call one function at a time, except for expiry().
class LIBRAFT_EXPORT Credentials {
 public:
  struct Settings {
    TlsFiles files;
    bool demands_certificate = true;
    /// Returns the DNS name that the own certificate must contain. Null if any will do.
    std::function<std::string()> name = {};
    std::function<void(LogLevel, std::string_view)> log = [](LogLevel, std::string_view) {};
  };

  explicit Credentials(Settings settings) : settings_(std::move(settings)) {}

  /// Reads the files. Returns what is wrong with them, and keeps the old context then.
  [[nodiscard]] std::string load();
  /// Returns the context for a new connection. A load() must have succeeded.
  [[nodiscard]] asio::ssl::context& current();
  /// Takes over renewed files, and warns of their end.
  void tend();
  [[nodiscard]] std::chrono::system_clock::time_point expiry() const;
  /// Says why the loaded certificate cannot be used now. Empty if it can.
  [[nodiscard]] std::string problem_of_time() const;

 private:
  using Seconds = Validity::Seconds;
  using Stamp = std::pair<std::filesystem::file_time_type, std::uintmax_t>;

  [[nodiscard]] std::array<Stamp, 3> stamps() const;
  [[nodiscard]] std::string problem_of_time(const Validity& validity) const;
  void reload();
  void warn_of_end();

  const Settings settings_;
  std::array<Stamp, 3> stamps_;  // tell whether a file has changed
  std::optional<asio::ssl::context> context_;
  Validity validity_;
  std::atomic<Seconds> ends_;  // of `validity_`, for other threads
  std::string problem_;        // of the newest files
  Seconds warn_at_;
};

}  // namespace libraft::tls
