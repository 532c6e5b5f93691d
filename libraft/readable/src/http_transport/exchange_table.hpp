// Requests of other nodes that wait for the reply of this node.
#pragma once

#include "platform/condition.hpp"

#include <libraft/message.hpp>

#include <chrono>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>

namespace libraft::http {

/// Passes each reply of the node to the thread that handles the request. Thread-safe.
///
/// Invariant: waiting_ contains the exchanges that still exist. Replies to other exchanges come too late and are
/// dropped.
class ExchangeTable {
 public:
  /// An open request. Its thread creates the exchange, passes the request to the node, and then calls await().
  class Exchange {
   public:
    explicit Exchange(ExchangeTable& table);
    ~Exchange();
    Exchange(const Exchange&) = delete;
    Exchange& operator=(const Exchange&) = delete;

    [[nodiscard]] std::uint64_t number() const { return number_; }
    /// Waits for the reply. Returns nullopt if none comes in time or the table is closed.
    [[nodiscard]] std::optional<Message> await(std::chrono::milliseconds patience);

   private:
    friend class ExchangeTable;

    ExchangeTable& table_;
    std::uint64_t number_ = 0;
    platform::Condition answered_;
    std::optional<Message> reply_;  // guarded by the table's mutex
  };

  /// Passes a reply to the exchange with the number `route.exchange`.
  void answer(Message reply);

  void open();
  /// Ends all waits.
  void close() noexcept;

 private:
  std::mutex mutex_;
  // Guarded by mutex_:
  std::map<std::uint64_t, Exchange*> waiting_;
  std::uint64_t last_number_ = 0;
  bool is_open_ = false;
};

}  // namespace libraft::http
