// Client: writes to the nodes of the demo all the time, and checks that no acknowledged write is lost.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

namespace httplib {
class Client;
class Result;
}  // namespace httplib

namespace kvserver {

/// Write number N stores N under one of a fixed number of keys. Invariant: the client repeats each write until it is
/// acknowledged, and reads it back before it uses that key again.
class Client {
 public:
  using Clock = std::chrono::steady_clock;

  struct Report {
    std::uint64_t acknowledged = 0;
    std::uint64_t verified = 0;  ///< writes that a later linearizable read has found
    std::uint64_t lost = 0;      ///< writes that it has not found
    Clock::time_point acknowledged_at = Clock::now();
    Clock::duration interruption{};  ///< the last gap between two acknowledgements that had a failed request in it
    std::string leader;              ///< the URL that has acknowledged the last write
  };

  /// Starts to write. `urls` are those of the client ports.
  explicit Client(std::vector<std::string> urls);
  ~Client();
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  /// Thread-safe.
  [[nodiscard]] Report report() const;

 private:
  void run(const std::stop_token& stop);
  [[nodiscard]] bool write(std::uint64_t number);
  /// Returns whether the write is there, or nullopt if no node could tell.
  [[nodiscard]] std::optional<bool> read_back(std::uint64_t number);
  /// Goes to the leader that the reply names, or else to the next node.
  void turn_from(const httplib::Result& reply);
  void connect(std::string url);

  // These belong to the thread.
  const std::vector<std::string> urls_;
  std::size_t turns_ = 0;
  std::string url_;
  std::unique_ptr<httplib::Client> connection_;
  bool is_interrupted_ = false;

  mutable std::mutex mutex_;
  Report report_;        // guarded by mutex_
  std::jthread thread_;  // last, because it uses the rest
};

}  // namespace kvserver
