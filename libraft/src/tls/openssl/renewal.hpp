// Renewal: switches all ports of the process that use one certificate to changed files.
#pragma once

#include "tls/openssl/context.hpp"

#include <libraft/logger.hpp>

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

namespace libraft::tls {

/// Invariant: all ports have the same certificate and key, and ports with the same file `ca` have the same content of
/// it. Files never replace others if that adds a flaw on any port, unless the certificate in use is out of its time.
///
/// Thread-safe. It calls no function of a port, so the ports may end in any order.
class Renewal {
 public:
  struct Port {
    const Use use;
    std::shared_ptr<Context> context = {};  ///< belongs to the Renewal; see context_of()
  };
  /// The outcome of the latest change of the files, for the log of each port.
  struct Report {
    std::uint64_t number = 0;
    LogLevel level = LogLevel::info;
    std::string line = {};
  };

  /// Returns the one for the paths of this certificate and key. It lasts while a port uses it.
  [[nodiscard]] static std::shared_ptr<Renewal> of(const TlsFiles& files);

  /// Gives `port` a context, or returns why that is impossible. Flaws are no obstacle. Blocks on files.
  [[nodiscard]] std::string add(Port& port);
  void remove(Port& port);
  /// Takes over the files if they have changed. Blocks on them.
  void look_for_changes();
  /// Also tries refused files again, because neither new permissions nor the clock change their stamps.
  void tend();

  [[nodiscard]] std::shared_ptr<Context> context_of(const Port& port) const;
  [[nodiscard]] Report report() const;

 private:
  using Stamps = std::map<std::string, std::pair<std::filesystem::file_time_type, std::uintmax_t>>;

  [[nodiscard]] static Stamps stamps_of(const TlsFiles& files);
  [[nodiscard]] Stamps stamps() const;
  void reload();
  [[nodiscard]] std::string read_all_authorities(std::vector<Pem>& pems) const;
  [[nodiscard]] bool switch_usable_authorities();
  [[nodiscard]] std::string switch_to(const Pem& own, std::vector<Pem> pems);
  [[nodiscard]] std::size_t revocations() const;
  void publish(LogLevel level, std::string line);

  std::mutex files_mutex_;  // held while files are read
  // By files_mutex_:
  std::vector<Port*> ports_;
  Stamps stamps_;
  std::string problem_;  // of the newest files
  std::chrono::steady_clock::time_point retry_at_;

  mutable std::mutex mutex_;  // never held for long; changing the context of a port needs both
  Report report_;             // by mutex_
};

}  // namespace libraft::tls
